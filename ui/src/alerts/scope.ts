import type { ScopeIn, ScopeOut } from "../api/schema";
import { capitalize, count } from "../lib/text";

/** Joins items as in a sentence: `a`, `a or b`, `a, b or c`. */
export function joinList(items: readonly string[], last: "and" | "or"): string {
  return items.length < 2
    ? (items[0] ?? "")
    : `${items.slice(0, -1).join(", ")} ${last} ${items.at(-1)}`;
}

/** Joins names and abbreviates a long list: `ops and mail`, `ops, mail and 2 others`. */
export function abbreviateList(names: readonly string[], maxItems = 3): string {
  const shown = names.length > maxItems ? names.slice(0, maxItems - 1) : names;
  const rest = names.length - shown.length;
  return joinList(rest ? [...shown, count(rest, "other")] : shown, "and");
}

/** Describes a scope, such as `jobs tagged shop` or `everything`. */
export function describeScope({ kinds, names, tags }: ScopeOut): string {
  const only = kinds.length === 1 ? `${kinds[0]}s` : "";
  const tagged = tags.length ? ` tagged ${joinList(tags, "or")}` : "";
  if (names.length)
    return `${only && `${only} `}${abbreviateList(names)}${tagged && `, if${tagged}`}`;
  if (tagged) return `${only || "jobs and monitors"}${tagged}`;
  return only ? `all ${only}` : "everything";
}

/** Like `describeScope`, but capitalized unless the text starts with a resource's name. */
export function scopeTitle(scope: ScopeOut): string {
  return scope.names.length && scope.kinds.length !== 1
    ? describeScope(scope)
    : capitalize(describeScope(scope));
}

/** Converts a scope for the API. Empty lists are omitted, and an empty scope is `null`. */
export function scopeFrom({ kinds, names, tags }: ScopeOut): ScopeIn | null {
  const scope = {
    ...(kinds.length ? { kinds } : {}),
    ...(names.length ? { names } : {}),
    ...(tags.length ? { tags } : {}),
  };
  return Object.keys(scope).length ? scope : null;
}

export const MATCH_ALL: ScopeOut = { kinds: [], names: [], tags: [] };
