import { Switch, TextInput } from "@mantine/core";
import { Advanced, DurationInput } from "../forms";
import { ADVANCED_FIELDS, ADVANCED_SETTINGS } from "./advancedSettings";
import type { MonitorEditor } from "./form";

/** The settings that few monitors need; collapsed unless one is set. */
export function AdvancedFields({ editor }: { editor: MonitorEditor }) {
  const { form } = editor;
  const used =
    form.post_only || form.resume_on_report || ADVANCED_FIELDS.some((field) => form[field]);
  return (
    <Advanced title="Advanced" open={used || form.slug !== ""}>
      {ADVANCED_FIELDS.map((field) => {
        const { label, description, placeholder, isDuration } = ADVANCED_SETTINGS[field];
        const Input = isDuration ? DurationInput : TextInput;
        return (
          <Input key={field} {...{ label, description, placeholder }} {...editor.input(field)} />
        );
      })}
      <TextInput
        label="Slug"
        description="Identifies the monitor in ping URLs that use a ping key."
        placeholder={form.name}
        {...editor.input("slug", 12)}
      />
      <Switch label="Accept only POST pings" {...editor.toggle("post_only", 6)} />
      <Switch label="Resume on the next ping" {...editor.toggle("resume_on_report", 6)} />
    </Advanced>
  );
}
