import { NativeSelect, Switch, Textarea, TextInput } from "@mantine/core";
import type { CredentialOut } from "../api/schema";
import { Advanced, EditResource, InlineForm, NameInput, type Resource } from "../forms";
import { type CredentialType, FIELDS, type FieldName, fromText, TYPES, toText } from "./fields";
import { StoreAsSecret } from "./StoreAsSecret";

type Form = { name: string; type: CredentialType } & Record<FieldName, string>;

const NAMES = Object.keys(FIELDS) as FieldName[];

function formOf(stored: Partial<CredentialOut>): Form {
  const texts = Object.fromEntries(NAMES.map((field) => [field, toText(stored[field])]));
  return { ...texts, name: stored.name ?? "", type: stored.type ?? "oauth2" } as Form;
}

const CREDENTIAL: Resource<Form, CredentialOut> = {
  noun: "credential",
  path: "/credentials",
  queryKey: "credentials",
  readOnly: ["expires_at"],
  toForm: formOf,
  toBody(form) {
    const { main, more } = TYPES[form.type];
    const values = [...main, ...more].map((field) => [field, fromText(field, form[field])]);
    return { name: form.name.trim(), type: form.type, ...Object.fromEntries(values) };
  },
  // These fields expect secret references, but users may paste a real value. Keep it out of drafts.
  secrets: NAMES.filter((field) => FIELDS[field].form === "secret"),
};

export function CredentialForm({ name, onDone }: { name: string | undefined; onDone: () => void }) {
  return (
    <EditResource resource={CREDENTIAL} name={name} blank={formOf({})} onSaved={onDone}>
      {(editor) => {
        const { form, set } = editor;
        const { main, more } = TYPES[form.type];
        const input = (field: FieldName) => {
          const { label, hint, form: shape } = FIELDS[field];
          const { value, onChange, ...rest } = editor.input(field, 12);
          const common = { ...rest, label, description: hint };
          if (shape === "flag") {
            const toggle = () => set({ [field]: value ? "" : "true" });
            return <Switch key={field} {...common} checked={!!value} onChange={toggle} />;
          }
          const text = { ...common, value, onChange, spellCheck: false, autoComplete: "off" };
          if (shape === "secret") {
            const pasted = value.trim() !== "" && !value.includes("{{");
            return (
              <div key={field} style={rest.style}>
                <Textarea
                  {...text}
                  autosize
                  maxRows={4}
                  description="Paste the value and store it as a secret, or refer to an existing one."
                  placeholder="{{ secret.NAME }}"
                  error={
                    rest.error && pasted
                      ? "Every viewer could read this value. Store it as a secret."
                      : rest.error
                  }
                />
                {pasted && (
                  <StoreAsSecret
                    value={value}
                    nameHint={`${form.name}_${field}`}
                    onStored={(reference) => {
                      set({ [field]: reference });
                      editor.setProblem(null);
                    }}
                  />
                )}
              </div>
            );
          }
          return shape ? (
            <Textarea key={field} {...text} autosize maxRows={6} />
          ) : (
            <TextInput key={field} {...text} />
          );
        };
        return (
          <InlineForm editor={editor}>
            <NameInput editor={editor} required data-autofocus />
            <NativeSelect
              label="Type"
              data={Object.entries(TYPES).map(([value, { label }]) => ({ value, label }))}
              {...editor.input("type")}
            />
            {main.map(input)}
            {more.length > 0 && (
              <Advanced title="More options" open={more.some((field) => form[field])}>
                {more.map(input)}
              </Advanced>
            )}
          </InlineForm>
        );
      }}
    </EditResource>
  );
}
