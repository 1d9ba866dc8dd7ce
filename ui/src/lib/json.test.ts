import { describe, expect, it } from "vitest";
import { jsonProblem, prettyJson } from "./json";

describe("JSON", () => {
  it("is printed on several lines, and only JSON is", () => {
    expect(prettyJson('{"a":1}')).toBe('{\n  "a": 1\n}');
    expect(prettyJson("{ no")).toBe("{ no");
    expect(prettyJson("")).toBe("");
  });

  it("keeps the digits of its numbers, and every member", () => {
    expect(prettyJson("[1234567890123456789,1.0,1e3]")).toBe(
      "[\n  1234567890123456789,\n  1.0,\n  1e3\n]",
    );
    expect(prettyJson('{"a":1,"a":2}')).toBe('{"a":1,"a":2}');
  });

  it("reports the line and column of an error", () => {
    expect(jsonProblem('{"a": 1}')).toBeNull();
    expect(jsonProblem('{\n  "a": x\n}')).toMatch(/\(line 2, column 8\)$/);
    expect(jsonProblem('{"a": ')).toMatch(/\(line 1, column 7\)$/);
    expect(jsonProblem('{"a": 1,\n "a": 2}')).toBe('"a" is duplicated (line 2, column 2)');
  });
});
