import { isObject, jsonEqual, ownValue } from "../lib/definition";

/** Drafts live in sessionStorage: they survive a reload and a new sign-in, but not the tab. */
const PREFIX = "tocsin.draft.";

/** One edited input. */
export interface Edit {
  path: string[];
  before: unknown;
  after: unknown;
}

/** Only the edited inputs, so that a stored value that was not touched is never written. */
export interface Draft {
  /** The version that was edited; undefined for a new resource. */
  version?: number;
  edits: Edit[];
  /** The edited inputs that were left out because they hold secrets. */
  omitted: string[];
}

export function editsOf(before: unknown, after: unknown, path: string[] = []): Edit[] {
  if (jsonEqual(before, after)) return [];
  if (!isObject(before) || !isObject(after)) return [{ path, before, after }];
  return [...new Set([...Object.keys(before), ...Object.keys(after)])].flatMap((name) =>
    editsOf(ownValue(before, name), ownValue(after, name), [...path, name]),
  );
}

/** Returns a copy of the form with the `before` or `after` value of each edit applied. */
export function withEdits<F>(form: F, edits: readonly Edit[], side: "before" | "after"): F {
  const put = (part: unknown, [name, ...rest]: string[], value: unknown): unknown => {
    if (name === undefined) return value;
    return isObject(part) ? { ...part, [name]: put(ownValue(part, name), rest, value) } : part;
  };
  return edits.reduce((result, edit) => put(result, edit.path, edit[side]) as F, form);
}

const REFERENCE = /((bearer|basic) +)?\{\{ *secret\.\w+ *\}\}|\*\*\*/gi;
const SECRET_PATTERNS = [
  // A header, query parameter or JSON member whose name suggests a secret.
  /(authorization|cookie|passw(or)?d|secret|token|signature|[-_ ]key|apikey)["']?[ \t]*[:=][ \t]*["']?[^\s"'&,}]/i,
  /:\/\/[^\s/@]+@/,
  // Webhook URLs carry a long random token.
  /:\/\/\S*?[/=](?=[\w-]{0,200}\d)[\w-]{20}/,
  /PRIVATE KEY|\b(tcs|whsec)_\w|\bxox[a-z]-/,
];

/** The text of an input, with rows such as headers as `name: value` lines. */
function textOf(value: unknown): string {
  if (Array.isArray(value)) return value.map(textOf).join("\n");
  if (!isObject(value)) return String(value ?? "");
  return "value" in value ? `${value.name}: ${value.value}` : textOf(Object.values(value));
}

/**
 * Whether an input is declared as secret or looks like a secret. Secret references do not count.
 */
function holdsSecret({ path, before, after }: Edit, secrets: readonly string[]): boolean {
  const declared = secrets.includes(path.join("."));
  return [before, after].some((value) => {
    const text = textOf(value).replace(REFERENCE, "").trim();
    return declared ? text !== "" : SECRET_PATTERNS.some((pattern) => pattern.test(text));
  });
}

export function draftOf(edits: Edit[], secrets: readonly string[], version?: number): Draft {
  const omitted = edits.filter((edit) => holdsSecret(edit, secrets));
  return {
    version,
    edits: edits.filter((edit) => !omitted.includes(edit)),
    omitted: omitted.map((edit) => edit.path.join(".")),
  };
}

export function readDraft(key: string): Draft | null {
  try {
    const found = JSON.parse(sessionStorage.getItem(PREFIX + key) ?? "{}") as Partial<Draft>;
    return found.edits && found.omitted ? (found as Draft) : null;
  } catch {
    return null;
  }
}

/** `null` removes the draft. */
export function writeDraft(key: string, draft: Draft | null): void {
  try {
    if (draft) sessionStorage.setItem(PREFIX + key, JSON.stringify(draft));
    else sessionStorage.removeItem(PREFIX + key);
  } catch {
    // The storage is full or disabled. The open form still has the input.
  }
}

export function hasDraft(): boolean {
  try {
    return Object.keys(sessionStorage).some((key) => key.startsWith(PREFIX));
  } catch {
    return false;
  }
}
