import { TextInput } from "@mantine/core";
import type { LimitOut } from "../api/schema";
import { DeleteButton, DurationInput, EditResource, InlineForm, type Resource } from "../forms";
import { optionalNumber, optionalText } from "../lib/fields";

const NEW_LIMIT = { name: "", max_jobs: "", min_interval: "" };

const LIMIT: Resource<typeof NEW_LIMIT, LimitOut> = {
  noun: "limit",
  path: "/limits",
  queryKey: "limits",
  readOnly: ["jobs"],
  refusal: ({ refusal }) => refusal("admin", { allTags: true, allNamespaces: true }),
  deletion: "Only the server's own limits will apply to this namespace.",
  toForm: ({ name, max_jobs, min_interval }) => ({
    name,
    max_jobs: String(max_jobs ?? ""),
    min_interval: min_interval ?? "",
  }),
  toBody: (form) => ({
    name: form.name.trim(),
    max_jobs: optionalNumber(form.max_jobs),
    min_interval: optionalText(form.min_interval),
  }),
};

/** Creates the limits of a namespace, or edits those of the one with this name. */
export function LimitForm({ name, onDone }: { name: string | undefined; onDone: () => void }) {
  return (
    <EditResource resource={LIMIT} name={name} blank={NEW_LIMIT} onSaved={onDone}>
      {(editor) => (
        <InlineForm editor={editor} actions={editor.stored && <DeleteButton editor={editor} />}>
          {!editor.stored && (
            <TextInput
              label="Namespace"
              placeholder="team-a"
              required
              data-autofocus
              spellCheck={false}
              {...editor.input("name", 12)}
            />
          )}
          <TextInput
            label="Maximum jobs"
            description="Paused and completed jobs count too."
            placeholder="No limit"
            inputMode="numeric"
            {...editor.input("max_jobs", 12)}
          />
          <DurationInput
            label="Shortest interval"
            description="Between two runs of a job, such as 1m."
            placeholder="No limit"
            {...editor.input("min_interval", 12)}
          />
        </InlineForm>
      )}
    </EditResource>
  );
}
