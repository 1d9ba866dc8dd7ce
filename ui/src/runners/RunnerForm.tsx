import { TagsInput } from "@mantine/core";
import { EditResource, InlineForm, NameInput, type Resource } from "../forms";

const NEW_RUNNER = { name: "", labels: [] as string[] };
type Form = typeof NEW_RUNNER;
type Saved = Form & { key?: string };

const RUNNER: Resource<Form, Saved> = {
  noun: "runner",
  path: "/runners",
  queryKey: "runners",
  // The response's `version` is that of the runner's software.
  read(text) {
    const { name, labels, key, revision } = JSON.parse(text) as Saved & { revision: number };
    return { name, labels, key, version: revision, definition: { name, labels } };
  },
  toForm: ({ name, labels }) => ({ name, labels }),
  toBody: (form) => ({ ...form, name: form.name.trim() }),
  patch: true,
  role: "admin",
};

/** Registers a runner, or changes the labels of the one with this name. */
export function RunnerForm({
  name,
  onSaved,
}: {
  name: string | undefined;
  onSaved: (runner: Saved) => void;
}) {
  return (
    <EditResource resource={RUNNER} name={name} blank={NEW_RUNNER} onSaved={onSaved}>
      {(editor) => (
        <InlineForm editor={editor}>
          <NameInput editor={editor} description="Usually the host name." required data-autofocus />
          <TagsInput
            label="Labels"
            description="The runner receives the commands and secrets of jobs that select these labels."
            splitChars={[",", " "]}
            {...editor.list("labels", 12)}
          />
        </InlineForm>
      )}
    </EditResource>
  );
}
