import { expect, test } from "vitest";
import { NEW_SCRIPT, placeInScript } from "./scriptText";

function edit(text: string, start: number, end = start, before = NEW_SCRIPT) {
  return placeInScript(
    before,
    before.slice(0, start) + text + before.slice(end),
    start + text.length,
  );
}

const PLACES = Array.from({ length: NEW_SCRIPT.length + 1 }, (_, index) => index);

test.each(["dump > f\ngzip f\n", "./backup"])("%j goes below the lines from any place", (text) => {
  for (const place of PLACES) expect(edit(text, place)).toBe(NEW_SCRIPT + text);
});

test.each(["#!/bin/bash\nwork\n", "\n#!/usr/bin/env python3\nwork()"])(
  "%j replaces them",
  (text) => {
    for (const place of PLACES) expect(edit(text, place)).toBe(text.trimStart());
  },
);

test("a paste over the first line leaves nothing below it, and one over all is kept", () => {
  const script = "#!/bin/sh\ndump > file\ngzip file";
  expect(edit(script, 0, 11)).toBe(script);
  expect(edit("#!/bin/sh\na\nb", 0, 11)).toBe("#!/bin/sh\na\nb");
  expect(edit("dump\ngzip", 0, NEW_SCRIPT.length)).toBe("dump\ngzip");
});

test("typing edits the lines, except before them, and another text is left alone", () => {
  expect(edit("u", 18)).toBe("#!/bin/bash\nset -euo pipefail\n");
  expect(edit("", 7, 9)).toBe("#!/bin/sh\nset -eo pipefail\n");
  expect(edit("", 28, 29)).toBe(NEW_SCRIPT.trim());
  expect(edit("e", 0)).toBe(`${NEW_SCRIPT}e`);
  expect(edit("a\nb\n", 0, 0, "work")).toBe("a\nb\nwork");
});
