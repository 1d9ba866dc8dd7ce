import { type Span, textOf } from "./terminal";

/** A span, or the part of one that belongs to the search result with the number `match`. */
export interface Piece extends Span {
  match?: number;
}

/** Each highlighted match is a DOM element, so only this many of the last ones are highlighted. */
export const MAX_MATCHES = 1_000;

/** Splits spans at the occurrences of a text, ignoring case. A result may cross colours. */
export function markMatches(spans: readonly Span[], query: string) {
  const pattern = new RegExp(query.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"), "gi");
  const all = query ? Array.from(textOf(spans).matchAll(pattern), (found) => found.index) : [];
  const starts = all.slice(-MAX_MATCHES);
  const pieces: Piece[] = [];
  let [position, match] = [0, 0];
  for (const { text, style } of spans) {
    for (let rest = text; rest;) {
      const start = starts[match] ?? Number.POSITIVE_INFINITY;
      const inside = position >= start;
      const part = rest.slice(0, (inside ? start + query.length : start) - position);
      pieces.push(inside ? { text: part, style, match } : { text: part, style });
      [position, rest] = [position + part.length, rest.slice(part.length)];
      if (position === start + query.length) match++;
    }
  }
  return { pieces, marked: starts.length, total: all.length };
}
