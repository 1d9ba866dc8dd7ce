import ts from "typescript";
import { expect, it } from "vitest";

const SOURCES = import.meta.glob<string>(
  ["./**/*.ts", "./**/*.tsx", "!./**/*.test.*", "!./api/schema.ts"],
  { query: "?raw", import: "default", eager: true },
);

/** The words that docs/usage/glossary.md replaces, each with its replacement. */
const RETIRED: [RegExp, string][] = [
  [/\b(fire[sd]?|firing)\b/i, "run, or scheduled time"],
  [/\bexecutions?\b/i, "run"],
  [/\bblocked\b(?<!access is blocked)/i, "waiting for a parent"],
  [/\bsilent\b/i, "no report after outage"],
  [/\b(un)?mute[ds]?\b/i, "silence"],
  [/\bpending\b/i, "waiting"],
  [/\bclaimed\b/i, "running"],
  [/\btries\b/i, "attempts"],
  [/\blateness\b/i, "start delay"],
  [/(?<!\b(is|it) )\bheld\b/i, "healthy, or throttled; only a restored installation is held"],
  [/\btrials?\b/i, "test call"],
  [/\bmissed[ -]runs? policy\b/i, "misfire policy"],
  [/\btriggers? an (alert|incident)\b/i, "raise"],
  [/\bping address\b/i, "ping URL"],
  [/\begress policy\b/i, "egress rules"],
  [/\btroubles?\b/i, "alert type"],
];

/** The JSX texts and strings of a source file. */
function textsOf(path: string, source: string): string[] {
  const texts: string[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isJsxText(node)) texts.push(node.text.trim().replace(/\s+/g, " "));
    else if (ts.isStringLiteral(node) || ts.isTemplateLiteralToken(node))
      texts.push(node.text.trim());
    ts.forEachChild(node, visit);
  };
  visit(ts.createSourceFile(path, source, ts.ScriptTarget.Latest, true));
  return texts;
}

/** A label has up to four words and an initial capital. Prose may use any word. */
const LABEL = /^[A-Z][\w-]*( [\w-]+){0,3}$/;

const LABELS = Object.entries(SOURCES).flatMap(([path, source]) =>
  textsOf(path, source)
    .filter((text) => LABEL.test(text))
    .map((text) => ({ path, text })),
);

it("finds the UI's headings and labels", () => {
  const texts = LABELS.map(({ text }) => text);
  expect(texts).toEqual(
    expect.arrayContaining(["No jobs yet", "Maximum attempts", "Waiting", "Waiting for"]),
  );
});

it.each(RETIRED)("no label says %s instead of %s", (pattern) => {
  expect(LABELS.filter(({ text }) => pattern.test(text))).toEqual([]);
});
