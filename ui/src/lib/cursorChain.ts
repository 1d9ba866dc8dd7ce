/**
 * The known cursors of a paginated list, in which each chunk contains the cursor of the next.
 *
 * Storing them lets any chunk be refetched without those before it. If a refetched chunk returns a
 * different next cursor, all later cursors are dropped.
 */
export interface CursorChain {
  /** The cursor of each known chunk. The first is `null`. */
  readonly cursors: readonly (string | null)[];
  /** The number of rows in the final chunk; `null` until the list ends or its search stops. */
  readonly tail: number | null;
}

export const EMPTY_CHAIN: CursorChain = { cursors: [null], tail: null };

/** The number of placeholder rows shown for a chunk that has not been loaded yet. */
export const PLACEHOLDER_ROWS = 30;

/** Returns the chain updated with a fetched chunk, or the same object if nothing changed. */
export function withChunk(
  chain: CursorChain,
  chunkIndex: number,
  chunk: { items: { length: number }; next_cursor: string | null; stopped?: boolean },
): CursorChain {
  if (chunkIndex >= chain.cursors.length) return chain;
  const next = chunk.next_cursor;
  const isLast = chunkIndex === chain.cursors.length - 1;
  if (next === null || chunk.stopped) {
    if (isLast && chain.tail === chunk.items.length) return chain;
    return { cursors: chain.cursors.slice(0, chunkIndex + 1), tail: chunk.items.length };
  }
  if (chain.cursors[chunkIndex + 1] === next) return chain;
  return { cursors: [...chain.cursors.slice(0, chunkIndex + 1), next], tail: null };
}

/** The number of known rows, including placeholders. */
export function rowCount(chain: CursorChain, size: number): number {
  return (chain.cursors.length - 1) * size + (chain.tail ?? PLACEHOLDER_ROWS);
}

/** The indexes of the chunks that cover rows `first` to `last`, plus the next if it is close. */
export function chunksFor(chain: CursorChain, size: number, first: number, last: number): number[] {
  const lastChunk = chain.cursors.length - 1;
  const from = Math.min(lastChunk, Math.max(0, Math.floor(first / size)));
  const to = Math.min(lastChunk, Math.max(from, Math.floor((last + PLACEHOLDER_ROWS) / size)));
  return Array.from({ length: to - from + 1 }, (_, index) => from + index);
}
