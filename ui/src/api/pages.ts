import type { Chunk } from "./chunks";

/**
 * Reads `size` items of a list, or up to its end. The server examines a bounded number of rows for
 * each request, so a page of a filtered list may be short or empty although more follows.
 */
export async function readFullPage<T>(
  size: number,
  cursor: string | null | undefined,
  read: (page: { limit: number; cursor: string | undefined }) => Promise<Chunk<T>>,
): Promise<Chunk<T>> {
  const items: T[] = [];
  let next = cursor ?? null;
  do {
    const page = await read({ limit: size - items.length, cursor: next ?? undefined });
    items.push(...page.items);
    next = page.next_cursor;
  } while (next !== null && items.length < size);
  return { items, next_cursor: next };
}
