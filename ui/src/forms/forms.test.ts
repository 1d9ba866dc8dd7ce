import { describe, expect, it } from "vitest";
import { draftOf, editsOf, withEdits } from "./drafts";
import { suggestName } from "./inputs";
import { merge } from "./merge";

describe("merging two edits", () => {
  const base = { a: 1, b: 1, list: [1], part: { x: 1, y: 1 } };

  it("keeps changes, additions and removals of different fields", () => {
    const mine = { a: 2, list: [1], part: { x: 2, y: 1 } };
    const theirs = { ...base, added: 1, part: { x: 1, y: 3 } };
    expect(merge(base, { mine, theirs })).toEqual({
      merged: { a: 2, list: [1], added: 1, part: { x: 2, y: 3 } },
      conflicts: [],
    });
  });

  it("reports the fields with two different new values", () => {
    const mine = { ...base, a: 2, list: [1, 2], part: { x: 2, y: 2 } };
    const theirs = { ...base, a: 2, list: [1, 3], part: { x: 3, y: 1 } };
    const { merged, conflicts } = merge(base, { mine, theirs }, { prefer: "theirs" });
    expect(conflicts.map(({ field }) => field)).toEqual(["list", "part.x"]);
    expect(merged).toEqual({ ...theirs, part: { x: 3, y: 2 } });
  });

  it("does not mix two kinds of schedule", () => {
    const [mine, theirs] = [{ schedule: { cron: "b" } }, { schedule: { every: "1h" } }];
    expect(merge({ schedule: { cron: "a" } }, { mine, theirs })).toEqual({
      merged: mine,
      conflicts: [{ field: "schedule", mine: mine.schedule, theirs: theirs.schedule }],
    });
  });
});

describe("a draft", () => {
  const draft = (before: unknown, after: unknown, secrets: string[] = []) =>
    draftOf(editsOf({ part: { input: before } }, { part: { input: after } }), secrets);

  it("applies only its edits to a newer form", () => {
    const edits = editsOf({ a: "1", part: { x: "1" } }, { a: "1", part: { x: "2" } });
    const newer = { a: "3", part: { x: "1", y: "3" } };
    expect(withEdits(newer, edits, "after")).toEqual({ a: "3", part: { x: "2", y: "3" } });
  });

  it.each([
    [[{ id: "1", name: "Authorization", value: "Bearer abc" }]],
    [[{ id: "1", name: "X-Api-Key", value: "abc" }]],
    ['{"password": "abc"}'],
    ["https://example.com/?access_token=abc"],
    ["amqp://me:abc@example.com"],
    ["https://hooks.example.com/services/T0/B0/a1b2c3d4e5f6a1b2c3d4e5f6"],
    ["-----BEGIN PRIVATE KEY-----"],
  ])("omits %j, as a new value and as an old one", (value) => {
    for (const found of [draft("", value), draft(value, "")]) {
      expect(found).toMatchObject({ edits: [], omitted: ["part.input"] });
    }
  });

  it.each([
    [[{ id: "1", name: "Authorization", value: "Bearer {{ secret.API }}" }]],
    ['{"token": "{{ secret.API }}", "day": "{{ fire_time }}"}'],
    ["https://example.com/reports/nightly?team=ops"],
    ["Rotates the token every night"],
  ])("keeps %j", (value) => {
    expect(draft("", value).omitted).toEqual([]);
  });

  it("keeps only references in an input that is declared as secret", () => {
    expect(draft("***", "abc", ["part.input"]).edits).toEqual([]);
    expect(draft("", "{{ secret.API }}", ["part.input"]).edits).toHaveLength(1);
  });
});

it("suggests a valid name", () => {
  const typed = ["Nightly Report", " _Büro/März! ", "!!"];
  expect(typed.map((text) => suggestName(text.trim()))).toEqual([
    "nightly-report",
    "buro-marz",
    "",
  ]);
});
