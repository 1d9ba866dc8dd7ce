import { expect, it } from "vitest";
import { findBegun, insertPlaceholder } from "./placeholders";

it.each([
  ["?day={{", ""],
  ["?day={{ fire_d", "fire_d"],
  ["{{{{{{param.", "param."],
  ["{{{{", undefined],
  ["{{ since }}", undefined],
  ['{"a": {', undefined],
])("%s begins the placeholder %s", (before, name) => {
  expect(findBegun(before)?.name).toBe(name);
});

it.each([
  ["a=||&b", "a={{ since }}|&b"],
  ["a=|old|&b", "a={{ since }}|&b"],
  ["a={{si||&b", "a={{ since }}|&b"],
  ["a={{ fi||re_date }}&b", "a={{ since }}|&b"],
  ['{"a":{"b":||}}', '{"a":{"b":{{ since }}|}}'],
])("a placeholder that is put into %s gives %s", (marked, expected) => {
  const [start, end] = [marked.indexOf("|"), marked.lastIndexOf("|") - 1];
  const { text, caret } = insertPlaceholder(marked.replaceAll("|", ""), start, end, "since");
  expect(`${text.slice(0, caret)}|${text.slice(caret)}`).toBe(expected);
});
