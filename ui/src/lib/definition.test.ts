import { parse, stringify } from "lossless-json";
import { describe, expect, it } from "vitest";
import { applyDifference, type Definition, mergePatch } from "./definition";

const read = (text: string) => parse(text) as Definition;
const patch = (before: string, after: string) => stringify(mergePatch(read(before), read(after)));

describe("a merge patch", () => {
  it.each([
    ['{"a":1,"b":{"c":1,"d":[1]}}', '{"a":1,"b":{"c":2,"d":[1]}}', '{"b":{"c":2}}'],
    ['{"a":1,"b":2}', '{"a":1}', '{"b":null}'],
    ['{"a":9007199254740993}', '{"a":9007199254740992}', '{"a":9007199254740992}'],
    ['{"a":1.0}', '{"a":1}', '{"a":1}'],
    ['{"a":[{"b":1}]}', '{"a":[{"b":null}]}', '{"a":[{"b":null}]}'],
    ['{"a":"x"}', '{"a":{"b":{}}}', '{"a":{"b":{}}}'],
    ['{"a":{"b":null,"c":1}}', '{"a":{"b":null,"c":2}}', '{"a":{"c":2}}'],
    ["{}", '{"constructor":1,"__proto__":{}}', '{"constructor":1,"__proto__":{}}'],
  ])("of %s to %s", (before, after, expected) => {
    expect(patch(before, after)).toBe(expected);
  });

  it("cannot set a member to null", () => {
    expect(patch('{"a":{"b":1}}', '{"a":{"b":null}}')).toBe("null");
    expect(patch("{}", '{"a":{"b":{"c":null}}}')).toBe("null");
  });
});

describe("applying a change to another base", () => {
  it.each([
    ['{"a":1,"b":{"c":1,"d":2}}', '{"b":{"c":1}}', '{"b":{"c":3}}', '{"a":1,"b":{"c":3,"d":2}}'],
    ['{"a":1,"b":2}', '{"a":1}', "{}", '{"b":2}'],
    ['{"a":[1,2]}', '{"a":[1]}', '{"a":[3]}', '{"a":[3]}'],
    ['{"a":2.0}', '{"a":2}', '{"a":2,"b":1}', '{"a":2.0,"b":1}'],
  ])("base %s, changed from %s to %s", (base, before, after, expected) => {
    expect(stringify(applyDifference(read(base), read(before), read(after)))).toBe(expected);
  });
});
