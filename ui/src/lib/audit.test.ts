import { parse } from "lossless-json";
import { describe, expect, it } from "vitest";
import { actionLabel, changeLines, subjectLabel } from "./audit";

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
