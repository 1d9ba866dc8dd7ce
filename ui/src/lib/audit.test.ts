import { parse } from "lossless-json";
import { describe, expect, it } from "vitest";
import type { AuditEntryOut } from "../api/schema";
import { actionLabel, changeLines, groupEntries, subjectLabel } from "./audit";

describe("audit log labels", () => {
  it.each([
    ["job.pause", "Paused"],
    ["key.revoke", "Revoked"],
    ["incident.acknowledge", "Acknowledged"],
    ["incident.close", "Closed"],
    ["node.join", "Joined"],
    ["node.leave", "Removed"],
    ["session.create", "Signed in"],
    ["job.of_a_later_version", "job.of_a_later_version"],
  ])("%s is %s", (action, words) => expect(actionLabel(action)).toBe(words));

  it("labels the subject type", () => {
    expect(subjectLabel("signing")).toBe("signing key");
    expect(subjectLabel("job")).toBe("job");
  });

  it("lists only the changed fields", () => {
    const before = {
      status: "active",
      target: { url: "https://a", headers: { A: "1" } },
      tags: [],
    };
    const after = { status: "paused", target: { url: "https://a", headers: { B: "2" } }, tags: [] };
    expect(changeLines(before, after)).toEqual([
      "status: active → paused",
      "target.headers.A: 1 → none",
      "target.headers.B: 2",
    ]);
  });

  it("distinguishes ids that round to the same JavaScript number", () => {
    const [before, after] = ["9007199254740992", "9007199254740993"].map((id) =>
      parse(`{"metadata":{"id":${id},"all":[${id},{"in":${id}}]}}`),
    );
    expect(changeLines(before, after)).toEqual([
      "metadata.id: 9007199254740992 → 9007199254740993",
      'metadata.all: [9007199254740992,{"in":9007199254740992}] → [9007199254740993,{"in":9007199254740993}]',
    ]);
  });

  it("lists plain values if there is only a before or only an after", () => {
    expect(changeLines({ name: "a", note: null }, null)).toEqual(["name: a"]);
    expect(changeLines(null, { execution: "01", count: 3 })).toEqual(["execution: 01", "count: 3"]);
    expect(changeLines(null, null)).toEqual([]);
    expect(changeLines({ tags: ["a"] }, { tags: ["a", "b"], ids: [] })).toEqual(["tags: a → a, b"]);
    expect(changeLines(null, "text")).toEqual(["text"]);
  });
});

describe("grouping audit entries", () => {
  const entry = (second: number): AuditEntryOut => ({
    id: String(second),
    at: new Date(-second * 1_000).toISOString(),
    actor: { type: "key", id: "k", name: "ci" },
    action: "job.pause",
    subject: { type: "job", id: null, name: `job-${second}` },
    namespace: "default",
    address: null,
    before: null,
    after: null,
  });
  const sizes = (entries: AuditEntryOut[]) => groupEntries(entries).map((group) => group.length);
  const five = [1, 2, 3, 4, 5].map(entry);

  it("needs five entries in quick succession", () => {
    expect(sizes([...five, entry(6), entry(17)])).toEqual([6, 1]);
    expect(sizes(five.slice(1))).toEqual([1, 1, 1, 1]);
  });

  it.each([
    { action: "job.delete" },
    { namespace: "payments" },
    { address: "192.0.2.1" },
    { actor: { type: "key", id: "other", name: "ci" } },
  ])("never hides an entry with %j in a group", (change) => {
    expect(sizes([...five, { ...entry(6), ...change }])).toEqual([5, 1]);
  });
});
