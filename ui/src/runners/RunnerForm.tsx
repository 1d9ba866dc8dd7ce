import { Switch, TagsInput } from "@mantine/core";
import { EditResource, InlineForm, NameInput, type Resource } from "../forms";
import { ALL_TAGS } from "../lib/permissions";
import { ALLOW_SCHEDULES, LABELS_HINT } from "./HostSetup";

const NEW_RUNNER = { name: "", labels: [] as string[], allow_schedules: false };
type Form = typeof NEW_RUNNER;
type Saved = Form & { key?: string };

const RUNNER: Resource<Form, Saved> = {
  noun: "runner",
  path: "/runners",
  queryKey: "runners",
  // Use `revision` as the version, because a runner's `version` is its software version.
  read(text) {
    const runner = JSON.parse(text) as Saved & { revision: number };
    const { name, labels, allow_schedules, key, revision } = runner;
    const definition = { name, labels, allow_schedules };
    return { ...definition, key, version: revision, definition };
  },
  toForm: ({ name, labels, allow_schedules }) => ({ name, labels, allow_schedules }),
  toBody: (form) => ({ ...form, name: form.name.trim() }),
  patch: true,
  refusal: ({ refusal }) => refusal("admin", ALL_TAGS),
};

/** Registers a runner, or changes the one with this name. */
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
            description={LABELS_HINT}
            splitChars={[",", " "]}
            {...editor.list("labels", 12)}
          />
          <Switch {...ALLOW_SCHEDULES} {...editor.toggle("allow_schedules")} />
        </InlineForm>
      )}
    </EditResource>
  );
}
