import { expect, it } from "vitest";
import { linkRow } from "../alerts/contact";
import type { MonitorOut } from "../api/schema";
import { applyEdits } from "../forms/resource";
import { definitionOf, monitorToForm, NEW_MONITOR, MONITOR as RESOURCE } from "./form";
import FULL from "./full-monitor.test.json";

const MONITOR = { ...FULL, schedule: { ...FULL.schedule, jitter: "0s" } } as unknown as MonitorOut;

it("passes every field through the form", () => {
  // These two have no input. The editor keeps the stored fields that the form does not have.
  const { metadata: _metadata, ping_id: _pingId, ...editable } = FULL;
  expect(definitionOf(monitorToForm(MONITOR))).toMatchObject(editable);
});

it("changes only the edited fields, and removes those that were emptied", () => {
  const form = monitorToForm(MONITOR);
  const stored = { schedule: MONITOR.schedule, grace: "10m", failures: 1, later: true };
  const typed = { ...form, grace: " ", failures: "3", scheduled: false };
  expect(applyEdits(RESOURCE, stored, form, form)).toEqual(stored);
  expect(applyEdits(RESOURCE, stored, form, typed)).toEqual({ failures: 3, later: true });
});

it("removes a parent with null, which also removes a hidden one", () => {
  const form = monitorToForm(MONITOR);
  const edited = applyEdits(RESOURCE, { parent: form.parent }, form, { ...form, parent: "" });
  expect(edited).toEqual({ parent: null });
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
