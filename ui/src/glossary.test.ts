import ts from "typescript";
import { expect, it } from "vitest";

const SOURCES = import.meta.glob<string>(
  ["./**/*.ts", "./**/*.tsx", "!./**/*.test.*", "!./api/schema.ts"],
  { query: "?raw", import: "default", eager: true },
);

/** The words that docs/usage/glossary.md replaces, each with its replacement. */
const RETIRED: [RegExp, string][] = [
  [/\b(fire[sd]?|firing)\b/i, "run, or scheduled time"],
  [/\bpending\b/i, "waiting"],
  [/\bclaimed\b/i, "running"],
  [/\btries\b/i, "attempts"],
  [/\blateness\b/i, "start delay"],
  [/\bheld\b/i, "healthy, or throttled"],
  [/\btrials?\b/i, "test call"],
  // "Reliability report" is the default title, which is stored with each digest.
  [/(?!^Reliability report$)\b(reliability|this) reports?\b/i, "reliability summary"],
  [/\bmissed[ -]runs? policy\b/i, "misfire policy"],
  [/\btriggers? an (alert|incident)\b/i, "raise"],
  [/\bping address\b/i, "ping URL"],
  [/\begress policy\b/i, "egress rules"],
  [/\btroubles?\b/i, "alert type"],
];

/** The texts that a user may read: JSX text, and strings with a space or an initial capital. */
function textsOf(path: string, source: string): string[] {
  const texts: string[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isJsxAttribute(node) && node.name.getText() === "className") return;
    if (ts.isJsxText(node)) texts.push(node.text.trim().replace(/\s+/g, " "));
    else if (
      (ts.isStringLiteral(node) || ts.isTemplateLiteralToken(node)) &&
      /^[A-Z]| /.test(node.text)
    )
      texts.push(node.text);
    ts.forEachChild(node, visit);
  };
  visit(ts.createSourceFile(path, source, ts.ScriptTarget.Latest, true));
  return texts;
}

const TEXTS = Object.entries(SOURCES).flatMap(([path, source]) =>
  textsOf(path, source).map((text) => ({ path, text })),
);

it("finds the UI's headings, labels and messages", () => {
  const texts = TEXTS.map(({ text }) => text);
  expect(texts).toEqual(
    expect.arrayContaining(["No jobs yet", "Maximum attempts", "Waiting", "Up since "]),
  );
});

it.each(RETIRED)("never says %s instead of %s", (pattern) => {
  expect(TEXTS.filter(({ text }) => pattern.test(text))).toEqual([]);
});
