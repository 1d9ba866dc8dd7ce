import { Switch, TextInput } from "@mantine/core";
import { Advanced } from "../forms";
import { ADVANCED_FIELDS, ADVANCED_SETTINGS } from "./advancedSettings";
import type { MonitorEditor } from "./form";

/** The settings that few monitors need; collapsed unless one is set. */
export function AdvancedFields({ editor }: { editor: MonitorEditor }) {
  const { form } = editor;
  const used =
    form.post_only || form.resume_on_report || ADVANCED_FIELDS.some((field) => form[field]);
  return (
    <Advanced title="Advanced" open={used || form.slug !== ""}>
      {ADVANCED_FIELDS.map((field) => (
        <TextInput
          key={field}
          label={ADVANCED_SETTINGS[field].label}
          description={ADVANCED_SETTINGS[field].description}
          placeholder={ADVANCED_SETTINGS[field].placeholder}
          {...editor.input(field)}
        />
      ))}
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
