import { type DuplicateKeyInfo, parse, stringify } from "lossless-json";

/** Pretty-prints JSON without loss of numeric precision. Other text is returned unchanged. */
export function prettyJson(text: string): string {
  if (!/^\s*[[{"]/.test(text)) return text;
  try {
    return stringify(parse(text), null, 2) ?? text;
  } catch {
    return text;
  }
}

/** Validates JSON. Returns an error message with line and column, or `null` if it is valid. */
export function jsonProblem(text: string): string | null {
  const duplicates: DuplicateKeyInfo[] = [];
  try {
    parse(text, null, { onDuplicateKey: (info) => void duplicates.push(info) });
    const [first] = duplicates;
    return first
      ? `${JSON.stringify(first.key)} is duplicated ${formatPosition(text, first.position - 1)}`
      : null;
  } catch {
    // Parsers report the error position in different ways or not at all, so find it here.
    const at = jsonErrorAt(text);
    const found = text.slice(at, at + 1);
    const what = found ? `unexpected ${JSON.stringify(found)}` : "unexpected end";
    return `Invalid JSON: ${what} ${formatPosition(text, at)}`;
  }
}

function formatPosition(text: string, at: number): string {
  const before = text.slice(0, at).split("\n");
  return `(line ${before.length}, column ${(before.at(-1) ?? "").length + 1})`;
}

const WHITESPACE = /[ \t\n\r]*/y;
const SCALAR =
  // biome-ignore lint/suspicious/noControlCharactersInRegex: JSON forbids them in strings
  /"(?:[^"\\\u0000-\u001f]|\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4}))*"|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null/y;

/** The index of the first character that is not valid JSON (RFC 8259). */
function jsonErrorAt(text: string): number {
  let at = 0;
  const skip = (pattern: RegExp): string | null => {
    pattern.lastIndex = at;
    const found = pattern.exec(text)?.[0];
    if (found === undefined) return null;
    at += found.length;
    return found;
  };
  const accept = (char: string): boolean => {
    skip(WHITESPACE);
    if (text[at] !== char) return false;
    at += 1;
    return true;
  };
  // Each parser returns whether it succeeded. On failure, `at` is the position of the error.
  const value = (): boolean => {
    if (accept("{")) return accept("}") || (list(member) && accept("}"));
    if (accept("[")) return accept("]") || (list(value) && accept("]"));
    return skip(SCALAR) !== null;
  };
  const member = (): boolean => {
    skip(WHITESPACE);
    return text[at] === '"' && skip(SCALAR) !== null && accept(":") && value();
  };
  const list = (item: () => boolean): boolean => {
    do if (!item()) return false;
    while (accept(","));
    return true;
  };
  if (value()) skip(WHITESPACE);
  return at;
}
