import { expect, it } from "vitest";
import { linkRow } from "../alerts/contact";
import type { MonitorOut } from "../api/schema";
import { applyEdits } from "../forms/resource";
import { definitionOf, monitorToForm, NEW_MONITOR, MONITOR as RESOURCE } from "./form";

const MONITOR = {
  name: "nightly-import",
  slug: "nightly-import",
  title: "",
  description: "",
  success_codes: [1, 24],
  schedule: { cron: "0 2 * * *", timezone: "Europe/Berlin", jitter: "0s", description: "…" },
  grace: "10m",
  longest_run: null,
  early: null,
  clock_change_grace: null,
  outage_wait: null,
  reopen_within: null,
  reopen_quiet: null,
  stale_after: null,
  failures: 1,
  misses: 2,
  owner: null,
  mention: null,
  channels: null,
  parent: null,
  tags: ["import"],
  links: [{ title: "Runbook", url: "https://example.com/runbook" }],
} as unknown as MonitorOut;

it("changes only the edited fields, and removes those that were emptied", () => {
  const form = monitorToForm(MONITOR);
  const stored = { schedule: MONITOR.schedule, grace: "10m", failures: 1, later: true };
  const typed = { ...form, grace: " ", failures: "3", scheduled: false };
  expect(applyEdits(RESOURCE, stored, form, form)).toEqual(stored);
  expect(applyEdits(RESOURCE, stored, form, typed)).toEqual({ failures: 3, later: true });
});

it("omits empty link rows", () => {
  const links = [linkRow(), linkRow("", "https://example.com")];
  expect(definitionOf({ ...NEW_MONITOR, links }).links).toEqual([
    { title: "Link", url: "https://example.com" },
  ]);
});

it("sends an invalid number as text, for the server to reject", () => {
  expect(definitionOf({ ...NEW_MONITOR, misses: "two" }).misses).toBe("two");
});
