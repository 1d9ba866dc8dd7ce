import { MultiSelect, NativeSelect, TextInput } from "@mantine/core";
import type { KeyOut } from "../api/schema";
import { useSession } from "../api/session";
import { TagsField } from "../components/KnownTags";
import { Advanced, EditResource, InlineForm, type Resource } from "../forms";
import { optionalText } from "../lib/fields";
import { ROLE_OF, type Role } from "../lib/permissions";
import { ROLE_HELP } from "./roles";

export type CreatedKey = KeyOut & { key: string };

const NEW_KEY = {
  name: "",
  role: "viewer" as Role,
  namespace: "",
  expires_in: "",
  actions: [] as string[],
  tags: [] as string[],
  rate_limit: "",
};

const KEY: Resource<typeof NEW_KEY, CreatedKey> = {
  noun: "key",
  path: "/keys",
  queryKey: "keys",
  refusal: ({ refusal }) => refusal("admin"),
  toBody: (form) => ({
    name: form.name.trim(),
    role: form.role,
    namespace: optionalText(form.namespace),
    expires_in: optionalText(form.expires_in),
    actions: form.actions.length ? form.actions : undefined,
    tags: form.tags.length ? form.tags : undefined,
    rate_limit: optionalText(form.rate_limit),
  }),
};

export function KeyForm({ onCreated }: { onCreated: (key: CreatedKey) => void }) {
  const blank = { ...NEW_KEY, namespace: useSession().namespace };
  return (
    <EditResource resource={KEY} name={undefined} blank={blank} onSaved={onCreated}>
      {(editor) => (
        <InlineForm editor={editor}>
          <TextInput
            label="Name"
            description="Identifies the key in the audit log."
            required
            data-autofocus
            {...editor.input("name")}
          />
          <NativeSelect
            label="Role"
            description={ROLE_HELP[editor.form.role]}
            data={Object.keys(ROLE_HELP)}
            {...editor.input("role")}
          />
          <TextInput
            label="Namespace"
            description="Use * for all namespaces."
            {...editor.input("namespace")}
          />
          <NativeSelect
            label="Expiration"
            data={[
              { value: "", label: "None (or when your key expires)" },
              { value: "30d", label: "30 days" },
              { value: "90d", label: "90 days" },
              { value: "365d", label: "1 year" },
            ]}
            {...editor.input("expires_in")}
          />
          <Advanced
            title="Restrictions"
            summary="Actions, tags, rate limit"
            open={
              editor.form.actions.length + editor.form.tags.length + editor.form.rate_limit.length >
              0
            }
          >
            <MultiSelect
              size="sm"
              label="Actions"
              description="For a ping key, choose the operator role and the ping action. Saving command jobs requires the command action."
              placeholder={editor.form.actions.length ? "" : "The role's default actions"}
              data={Object.keys(ROLE_OF)}
              {...editor.list("actions", 12)}
            />
            <TagsField
              selects
              label="Tags"
              description="Limits the key to jobs and monitors with one of these tags."
              acceptValueOnBlur
              {...editor.list("tags", 12)}
            />
            <TextInput
              label="Rate limit"
              description="For writes, such as 100/minute, or off."
              placeholder="Default"
              {...editor.input("rate_limit", 12)}
            />
          </Advanced>
        </InlineForm>
      )}
    </EditResource>
  );
}
