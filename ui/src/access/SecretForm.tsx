import { Switch, TextInput } from "@mantine/core";
import { api, FOR_DEFINITIONS, RETRY_429, unwrap } from "../api/client";
import { ApiError } from "../api/problem";
import type { SecretIn, SecretOut } from "../api/schema";
import { SecretInput } from "../components/SecretInput";
import { DurationInput, EditResource, InlineForm, type Resource } from "../forms";
import { optionalText } from "../lib/fields";

const NEW_SECRET = {
  name: "",
  external: false,
  value: "",
  source: "",
  overlap: "",
  in_body: false,
};

/** The API has no route for a single secret, so this searches the list. */
async function find(name: string, signal?: AbortSignal): Promise<SecretOut | undefined> {
  const { items } = await unwrap(api.GET("/api/v1/secrets", { ...RETRY_429, signal }));
  return items.find((secret) => secret.name === name);
}

async function fetchSecret(name: string, signal?: AbortSignal): Promise<string> {
  const found = await find(name, signal);
  if (!found) throw new ApiError(404, { detail: `There is no secret named ${name}.` });
  return JSON.stringify(found);
}

const SECRET: Resource<typeof NEW_SECRET, SecretOut> = {
  noun: "secret",
  path: "/secrets",
  queryKey: "secrets",
  read(response) {
    const secret = JSON.parse(response) as SecretOut;
    // The value is write-only. Its version replaces it here, so that concurrent changes conflict.
    const { source, version, in_body } = secret;
    return { ...secret, definition: { ...(source ? { source } : { value: version }), in_body } };
  },
  toForm: ({ name, source, in_body }) => ({
    ...NEW_SECRET,
    name,
    external: !!source,
    source: source ?? "",
    in_body,
  }),
  toBody: ({ name, external, value, source, overlap, in_body }) =>
    external
      ? { name: name.trim(), source: source.trim(), in_body }
      : { name: name.trim(), value, overlap: optionalText(overlap), in_body },
  replaces: () => ["value", "source"],
  secrets: ["value"],
  fetch: fetchSecret,
  async write({ name: newName, value, source, overlap, in_body }, base) {
    const name = base?.name ?? String(newName);
    if (!base && (!name || (await find(name)))) {
      const message = name ? "is already used by another secret" : "is required";
      throw new ApiError(422, { errors: [{ field: "name", message, code: "name" }] });
    }
    // A number is the value that someone else has stored, which the user chose to keep.
    const keeps = typeof value === "number" || (value === "" && !!base && !base.source);
    const content = value === undefined ? { source } : { value, overlap };
    const request = api.PUT("/api/v1/secrets/{name}", {
      ...FOR_DEFINITIONS,
      params: { path: { name } },
      body: { ...(keeps ? {} : content), in_body } as SecretIn,
      headers: base ? { "If-Match": `"${base.version}"` } : {},
    });
    return unwrap(request);
  },
};

/** Creates a secret, or replaces the value or source of the one with this name. */
export function SecretForm({ name, onDone }: { name: string | undefined; onDone: () => void }) {
  return (
    <EditResource resource={SECRET} name={name} blank={NEW_SECRET} onSaved={onDone}>
      {(editor) => (
        <InlineForm editor={editor}>
          {!editor.stored && (
            <TextInput
              label="Name"
              placeholder="API_TOKEN"
              required
              data-autofocus
              spellCheck={false}
              {...editor.input("name", 12)}
            />
          )}
          <Switch label="Read from Vault or a mounted file" {...editor.toggle("external")} />
          {editor.form.external ? (
            <TextInput
              label="Source"
              description="vault:MOUNT/data/PATH#FIELD or file:/PATH"
              required
              {...editor.input("source", 12)}
            />
          ) : (
            <SecretInput
              label="Value"
              description={editor.stored && "Leave it empty to keep the stored value."}
              required={!editor.stored}
              autoFocus={!!editor.stored}
              {...editor.input("value", 12)}
              onChange={(value) => editor.set({ value })}
            />
          )}
          <Switch
            label="Allow it in a job's body"
            description="Leave this off if bodies contain text from your customers."
            {...editor.toggle("in_body")}
          />
          {editor.stored && !editor.form.external && (
            <DurationInput
              label="Overlap"
              description="Optional. For a signing key: how long the previous value also signs."
              placeholder="0s"
              {...editor.input("overlap", 12)}
            />
          )}
        </InlineForm>
      )}
    </EditResource>
  );
}
