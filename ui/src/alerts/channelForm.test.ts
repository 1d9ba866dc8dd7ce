import { expect, it } from "vitest";
import type { SettingOut } from "../api/schema";
import {
  headerLine,
  MASKED_SECRET,
  newChannel,
  settingLabel,
  settingsFromForm,
  settingsToForm,
  unusedChannelName,
} from "./channelForm";

const setting = (name: string, overrides: Partial<SettingOut> = {}): SettingOut => ({
  name,
  about: "",
  form: "text",
  required: false,
  secret: false,
  default: null,
  example: null,
  ...overrides,
});

const EMAIL = [
  setting("host", { required: true }),
  setting("port", { form: "number" }),
  setting("security", { form: "choice", default: "starttls", choices: ["starttls", "tls"] }),
  setting("password", { secret: true }),
  setting("to", { form: "texts" }),
  setting("quiet", { form: "switch" }),
];

it("omits empty settings, so that their defaults apply", () => {
  const form = settingsToForm(EMAIL, {});
  expect(form).toEqual({
    host: "",
    port: "",
    security: "starttls",
    password: "",
    to: [],
    quiet: false,
  });
  expect(settingsFromForm(EMAIL, form)).toEqual({ security: "starttls" });
});

it("round-trips settings, including masked secrets", () => {
  const stored = {
    host: "smtp.example.com",
    port: 2525,
    security: "tls",
    password: MASKED_SECRET,
    to: ["ops@example.com"],
    quiet: true,
  };
  expect(settingsFromForm(EMAIL, settingsToForm(EMAIL, stored))).toEqual(stored);
  // A single address may be stored as a string instead of a list.
  expect(settingsToForm(EMAIL, { to: "ops@example.com" }).to).toEqual(["ops@example.com"]);
});

it("sends an invalid number as text, for the server to reject", () => {
  const form = { ...settingsToForm(EMAIL, {}), port: "twenty" };
  expect(settingsFromForm(EMAIL, form).port).toBe("twenty");
});

it("converts header rows to an object", () => {
  const hook = [setting("headers", { form: "headers", secret: true })];
  const form = { headers: [headerLine("X-Team ", "ops"), headerLine()] };
  expect(settingsFromForm(hook, form)).toEqual({ headers: { "X-Team": "ops" } });
  expect(settingsFromForm(hook, { headers: [headerLine()] })).toEqual({});
  expect(settingsFromForm(hook, settingsToForm(hook, { headers: MASKED_SECRET }))).toEqual({
    headers: MASKED_SECRET,
  });
});

it("derives a label from a setting's name", () => {
  expect(["api_url", "routing_key", "url"].map(settingLabel)).toEqual([
    "API URL",
    "Routing key",
    "URL",
  ]);
});

it("suggests an unused name", () => {
  expect(unusedChannelName("slack_webhook", [])).toBe("slack-webhook");
  expect(unusedChannelName("email", ["email", "email-2"])).toBe("email-3");
});

it("makes only the first channel a default one", () => {
  const kind = { kind: "email", title: "Email", settings: [], unavailable: null };
  expect([[], ["ops"]].map((taken) => newChannel(kind, taken).default)).toEqual([true, false]);
});
