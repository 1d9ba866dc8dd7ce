import { Switch } from "@mantine/core";
import type { ChannelKindOut, ChannelOut, SettingOut } from "../api/schema";
import { Advanced, type Editor, NameInput } from "../forms";
import { errorsAt } from "../lib/fields";
import { type ChannelForm, MASKED_SECRET } from "./channelForm";
import { SettingField } from "./SettingField";

/** The inputs for a channel, generated from the settings that its kind declares. */
export function ChannelFields({
  kind,
  editor,
}: {
  kind: ChannelKindOut;
  editor: Editor<ChannelForm, ChannelOut>;
}) {
  const { form, set, errors, stored } = editor;
  const settingsIn = (section?: string) =>
    kind.settings.filter((setting) => setting.section === section);
  const sections = new Set(kind.settings.flatMap((setting) => setting.section ?? []));
  const field = (setting: SettingOut) => (
    <SettingField
      key={setting.name}
      setting={setting}
      value={form.settings[setting.name] ?? ""}
      hasStoredSecret={stored?.settings[setting.name] === MASKED_SECRET}
      error={errorsAt(errors, `settings.${setting.name}`)}
      onChange={(value) => set({ settings: { ...form.settings, [setting.name]: value } })}
    />
  );
  return (
    <>
      <NameInput editor={editor} required />
      {settingsIn().map(field)}
      {[...sections].map((section) => (
        <Advanced
          key={section}
          title={section}
          open={settingsIn(section).some(({ name }) => stored?.settings[name])}
          plain
        >
          <div className="inline-fields">{settingsIn(section).map(field)}</div>
        </Advanced>
      ))}
      <Switch
        label="Default channel"
        description="Receives every alert that no rule or monitor sends elsewhere. Turn it off to receive only the alerts that name this channel."
        {...editor.toggle("default")}
      />
      <Switch label="Enabled" {...editor.toggle("enabled")} />
    </>
  );
}
