import { stringify } from "lossless-json";
import { expect, test } from "vitest";
import { EDITS } from "./edits";
import { parseFile } from "./file";

const SECTIONS = ["rules", "jobs"];
const read = (text: string) => parseFile(new TextEncoder().encode(text), SECTIONS);

test("a file keeps its digits, follows anchors, and may come from Windows", async () => {
  const text =
    "\ufeffx-a: &a {metadata: {1: 1234567890123456789, b: 1.0}}\r\njobs: [{<<: *a, name: a}]";
  const wide = new Uint8Array(Uint16Array.from(text, (char) => char.charCodeAt(0)).buffer);
  for (const resources of [await read(text), await parseFile(wide, SECTIONS)]) {
    expect(stringify(resources)).toBe(
      '{"jobs":[{"metadata":{"1":1234567890123456789,"b":1.0},"name":"a"}]}',
    );
  }
});

test.each([
  ["", /no resources/],
  ["jobs:\n  - a: 1\n    a: 2", /line 3/],
  ["rules: {}", /rules is not a list/],
  ["monitor: [{name: a}]", /monitor is not one of/],
  ["jobs: [{name: a, metadata: {zip: 01234}}]", /01234.*quotes/],
])("reports the error in %j", async (text, message) => {
  await expect(read(text)).rejects.toThrow(message);
});

test.each([
  ["Timeout", "2m", "", { target: { command: "a" } }, { target: { command: "a", timeout: "2m" } }],
  [
    "Maximum attempts",
    "5",
    "",
    { retry: { max: "1m" } },
    { retry: { max: "1m", max_attempts: 5 } },
  ],
  ["Part of the URL", "a", "$&b", { target: { url: "/a" } }, { target: { url: "/$&b" } }],
  [
    "Set a header",
    "X-A",
    "2",
    { target: { url: "/", headers: { "x-a": "1" } } },
    { target: { url: "/", headers: { "X-A": "2" } } },
  ],
  [
    "Cron expression",
    "@daily",
    "",
    { schedule: { every: "1h", anchor: "x", timezone: "UTC" } },
    { schedule: { cron: "@daily", timezone: "UTC" } },
  ],
  ["Remove a tag", "a", "", { tags: ["a", "b"] }, { tags: ["b"] }],
])("%s changes that and nothing else", (label, first, second, before, after) => {
  const changed = EDITS.find((candidate) => candidate.label === label)?.change(
    before,
    first,
    second,
  );
  expect(JSON.parse(stringify(changed) ?? "")).toEqual(after);
});
