import type { Chunk } from "./chunks";

/** The maximum number of requests for one page. */
const PAGE_REQUESTS = 3;
/** The number of requests after which a search that the user asked for stops. */
export const SEARCH_REQUESTS = 25;
/** A list that took more requests than this is not refetched automatically. */
const REFETCH_REQUESTS = 8;

export interface Page<T> extends Chunk<T> {
  stopped: boolean;
  /** The number of requests that it took to read the page. */
  requests: number;
}

/**
 * Reads up to `size` items of a list. The server examines a bounded number of rows for each
 * request, so a response for a filtered list may be short or empty although more follows.
 */
export async function readPage<T>(
  size: number,
  cursor: string | null,
  read: (page: { limit: number; cursor: string | undefined }) => Promise<Chunk<T>>,
  maxRequests = PAGE_REQUESTS,
): Promise<Page<T>> {
  const items: T[] = [];
  let next = cursor;
  for (let requests = 1; ; requests++) {
    const page = await read({ limit: size - items.length, cursor: next ?? undefined });
    items.push(...page.items);
    next = page.next_cursor;
    const complete = next === null || items.length >= size;
    if (complete || requests >= maxRequests) {
      return { items, next_cursor: next, stopped: !complete, requests };
    }
  }
}

/** The largest page that the API returns. */
const MAX_PAGE_SIZE = 1_000;

/** Reads a whole list, for a page that shows or sorts all of it. */
export async function readAll<T>(
  read: (page: { limit: number; cursor: string | undefined }) => Promise<Chunk<T>>,
): Promise<{ items: T[] }> {
  const all = Number.POSITIVE_INFINITY;
  return readPage(all, null, ({ cursor }) => read({ limit: MAX_PAGE_SIZE, cursor }), all);
}

type Pages = { pages: readonly Page<unknown>[] } | undefined;

/** The number of requests that the pages of an infinite query took. */
export function requestCount(data: Pages): number {
  return data?.pages.reduce((sum, page) => sum + page.requests, 0) ?? 0;
}

/** Whether an infinite query is short enough to refetch, which reads all its pages again. */
export function canRefetch(data: Pages): boolean {
  return requestCount(data) <= REFETCH_REQUESTS;
}

/** Whether a query's data is that of a long search, which an invalidation does not refetch. */
export function isLongSearch(data: unknown): boolean {
  const { extended, pages } = (data ?? {}) as Partial<Chunk<unknown> & NonNullable<Pages>>;
  return extended === true || (Array.isArray(pages) && requestCount({ pages }) > REFETCH_REQUESTS);
}
