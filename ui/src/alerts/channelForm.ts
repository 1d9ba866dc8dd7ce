import { api, unwrap } from "../api/client";
import { ApiError } from "../api/problem";
import type { ChannelKindOut, ChannelOut, SettingOut } from "../api/schema";
import type { Resource } from "../forms";
import { capitalize } from "../lib/text";

/** The API's placeholder for a stored secret value. Sending it back keeps that value. */
export const MASKED_SECRET = "***";

export interface HeaderLine {
  id: number;
  name: string;
  value: string;
}

/** The form value of a setting. It is `MASKED_SECRET` for a secret value that is unchanged. */
export type SettingValue = string | boolean | string[] | HeaderLine[];
export type Settings = Record<string, SettingValue>;

let lastHeaderId = 0;

export function headerLine(name = "", value = ""): HeaderLine {
  lastHeaderId += 1;
  return { id: lastHeaderId, name, value };
}

/** Converts stored settings to form values. Pass `{}` for a new channel. */
export function settingsToForm(
  declared: readonly SettingOut[],
  stored: Readonly<Record<string, unknown>>,
): Settings {
  return Object.fromEntries(
    declared.map((setting) => [setting.name, formValue(setting, stored[setting.name])]),
  );
}

function formValue({ form, default: defaultValue }: SettingOut, stored: unknown): SettingValue {
  if (stored === MASKED_SECRET) return MASKED_SECRET;
  switch (form) {
    case "switch":
      return Boolean(stored ?? defaultValue);
    case "texts":
      return stored === undefined || stored === null ? [] : [stored].flat().map(String);
    case "headers":
      return Object.entries((stored ?? {}) as object).map(([name, value]) =>
        headerLine(name, String(value)),
      );
    case "choice":
      return String(stored ?? defaultValue ?? "");
    default:
      return stored === undefined || stored === null ? "" : String(stored);
  }
}

/** Converts form values to API settings. Empty values are omitted, so that defaults apply. */
export function settingsFromForm(
  declared: readonly SettingOut[],
  form: Settings,
): Record<string, unknown> {
  const found = declared.map(
    (setting) => [setting.name, settingFrom(setting, form[setting.name] ?? "")] as const,
  );
  return Object.fromEntries(found.filter(([, value]) => value !== undefined));
}

function settingFrom(
  { form, default: defaultValue, section }: SettingOut,
  formValue: SettingValue,
): unknown {
  if (formValue === MASKED_SECRET) return MASKED_SECRET;
  if (typeof formValue === "boolean")
    return formValue === Boolean(defaultValue) ? undefined : formValue;
  if (typeof formValue === "string") {
    const text = formValue.trim();
    if (!text || (section && text === defaultValue)) return undefined;
    // Send invalid numbers as text, so that the server returns its validation error.
    return form === "number" && /^-?\d{1,15}$/.test(text) ? Number(text) : text;
  }
  if (form === "headers") {
    const filled = (formValue as HeaderLine[]).filter(
      (header) => header.name.trim() || header.value,
    );
    return filled.length
      ? Object.fromEntries(filled.map((header) => [header.name.trim(), header.value]))
      : undefined;
  }
  return formValue.length ? formValue : undefined;
}

const ACRONYMS: Record<string, string> = { url: "URL", api: "API", oauth: "OAuth" };

/** Converts a setting's name to a label: `api_url` becomes `API URL`. */
export function settingLabel(name: string): string {
  return capitalize(
    name
      .split("_")
      .map((word) => ACRONYMS[word] ?? word)
      .join(" "),
  );
}

/** A one-line description of how a channel kind presents incidents. */
export function describeChannelKind(kind: string): string {
  const known: Record<string, string> = {
    slack: "One live message per incident, with a thread",
    slack_webhook: "One message per event; no token required",
    email: "One email thread per incident",
    webhook: "A signed HTTP request to your URL",
    pagerduty: "Triggers, acknowledges and resolves alerts",
    opsgenie: "Creates, acknowledges and closes alerts",
    teams: "One card per event",
    discord: "One live message per incident",
    telegram: "One live message per incident",
    apprise: "Notifications through about 100 services",
  };
  return known[kind] ?? "";
}

/** Suggests an unused name for a new channel, such as `email` or `email-2`. */
export function unusedChannelName(kind: string, taken: readonly string[]): string {
  const base = kind.replaceAll("_", "-");
  if (!taken.includes(base)) return base;
  let number = 2;
  while (taken.includes(`${base}-${number}`)) number += 1;
  return `${base}-${number}`;
}

export interface ChannelForm {
  name: string;
  settings: Settings;
  enabled: boolean;
  default: boolean;
}

export function newChannel(kind: ChannelKindOut, taken: readonly string[]): ChannelForm {
  const settings = settingsToForm(kind.settings, {});
  return {
    name: unusedChannelName(kind.kind, taken),
    settings,
    enabled: true,
    default: taken.length === 0,
  };
}

/** The form resource for channels of one kind. */
export function channelResource(kind: ChannelKindOut): Resource<ChannelForm, ChannelOut> {
  const secrets = kind.settings.filter((setting) => setting.secret || setting.form === "headers");
  return {
    noun: "channel",
    path: "/channels",
    queryKey: "channels",
    readOnly: ["last_delivery", "unselected"],
    toForm: (channel) => ({
      name: channel.name,
      settings: settingsToForm(kind.settings, channel.settings),
      enabled: channel.enabled,
      default: channel.default,
    }),
    toBody: (form) => ({
      ...form,
      name: form.name.trim(),
      kind: kind.kind,
      settings: settingsFromForm(kind.settings, form.settings),
    }),
    secrets: secrets.map((setting) => `settings.${setting.name}`),
    deletion:
      "Its history is deleted too. Alerts with no other channel will go to the default channels, or else to the first enabled channel. If no channel is left, nobody is notified. This cannot be undone.",
    findUsers,
  };
}

async function findUsers(name: string): Promise<string | null> {
  const params = { path: { name }, query: { dry_run: true } };
  try {
    await unwrap(api.DELETE("/api/v1/channels/{name}", { params }));
    return null;
  } catch (error) {
    if (!(error instanceof ApiError && error.code === "channel_named")) throw error;
    return `${capitalize(error.message.split(";")[0] ?? "")}.`;
  }
}
