import { Button, Switch, TextInput } from "@mantine/core";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { type FormEvent, useState } from "react";
import { ApiError } from "../api/problem";
import type { ChannelKindOut, ChannelOut } from "../api/schema";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import { Problem } from "../components/Problem";
import { errorsAt } from "../lib/form";
import { freeName, KEPT, type Settings, settingsFrom, typedOf } from "./channelForm";
import { channelChanges } from "./queries";
import { SettingField } from "./SettingField";

interface Typed {
  name: string;
  settings: Settings;
  enabled: boolean;
  default: boolean;
}

/** What a channel needs, as its kind describes it. */
export function ChannelForm({
  kind,
  channel,
  taken = [],
  onSaved,
  onChanged,
}: {
  kind: ChannelKindOut;
  /** `null`: a new one. */
  channel: ChannelOut | null;
  /** What others are called: to save one of these would replace it. */
  taken?: readonly string[];
  onSaved: (channel: ChannelOut) => void;
  onChanged?: (changed: boolean) => void;
}) {
  const client = useQueryClient();
  const stored = channel?.settings ?? {};
  const [form, setForm] = useState<Typed>(() => ({
    name: channel?.name ?? freeName(kind.kind, taken),
    settings: typedOf(kind.settings, stored),
    enabled: channel?.enabled ?? true,
    default: channel?.default ?? taken.length === 0,
  }));
  const change = (more: Partial<Typed>) => {
    setForm((before) => ({ ...before, ...more }));
    onChanged?.(true);
  };
  const save = useMutation({
    mutationFn: () =>
      channelChanges.put(form.name.trim(), {
        kind: kind.kind,
        settings: settingsFrom(kind.settings, form.settings),
        enabled: form.enabled,
        default: form.default,
      }),
    onSuccess: (saved) => {
      // What was typed as a credential is not kept in the page.
      change({ settings: typedOf(kind.settings, saved.settings) });
      onChanged?.(false);
      void client.invalidateQueries({ queryKey: ["channels"] });
      onSaved(saved);
    },
  });
  const isTaken = !channel && !save.isSuccess && taken.includes(form.name.trim());
  const refused = useSession().refusal("editor") ?? kind.unavailable;
  const errors = save.error instanceof ApiError ? save.error.fields : [];
  const shown = new Set(["name", ...kind.settings.map((one) => `settings.${one.name}`)]);
  const elsewhere =
    save.error !== null && !errors.some((one) => shown.has(one.field.split(".", 2).join(".")));
  return (
    <form
      className="channel-form"
      onSubmit={(event: FormEvent) => {
        event.preventDefault();
        if (!isTaken) save.mutate();
      }}
    >
      {!channel && (
        <TextInput
          label="Name"
          description="For example ops or on-call."
          required
          spellCheck={false}
          autoComplete="off"
          value={form.name}
          error={isTaken ? "A channel with this name already exists." : errorsAt(errors, "name")}
          onChange={(event) => change({ name: event.currentTarget.value })}
        />
      )}
      {kind.settings.map((setting) => (
        <SettingField
          key={setting.name}
          setting={setting}
          value={form.settings[setting.name] ?? ""}
          kept={stored[setting.name] === KEPT}
          error={errorsAt(errors, `settings.${setting.name}`)}
          onChange={(value) => change({ settings: { ...form.settings, [setting.name]: value } })}
        />
      ))}
      <Switch
        label="Notified by default"
        description="Receives alerts for which no rule or monitor names a channel."
        checked={form.default}
        onChange={(event) => change({ default: event.currentTarget.checked })}
      />
      <Switch
        label="On"
        description="A disabled channel receives nothing."
        checked={form.enabled}
        onChange={(event) => change({ enabled: event.currentTarget.checked })}
      />
      {elsewhere && <Problem error={save.error} />}
      <div className="channel-foot">
        <Guarded reason={refused}>
          {(disabled) => (
            <Button type="submit" loading={save.isPending} disabled={disabled}>
              {channel ? "Save" : "Add it and send a test"}
            </Button>
          )}
        </Guarded>
      </div>
    </form>
  );
}
