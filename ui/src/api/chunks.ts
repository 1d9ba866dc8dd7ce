import { hashKey, useQueries, useQueryClient } from "@tanstack/react-query";
import { useCallback, useEffect, useLayoutEffect, useRef, useState } from "react";
import { type CursorChain, chunksFor, EMPTY_CHAIN, rowCount, withChunk } from "../lib/cursorChain";

export interface Chunk<T> {
  items: T[];
  next_cursor: string | null;
}

/** A cursor-paginated list: its query key, its chunk size, and a function that fetches a chunk. */
export interface ChunkSource<T> {
  key: readonly unknown[];
  size: number;
  /** The polling interval in milliseconds, for lists whose changes cause no events. */
  pollIntervalMs?: number;
  read: (cursor: string | null, signal: AbortSignal) => Promise<Chunk<T>>;
}

export interface Chunks<T> {
  /** The number of known rows, including placeholders for the next chunk. */
  count: number;
  /** Returns a row, or `undefined` if it has not been loaded. */
  at: (index: number) => T | undefined;
  /** Sets the range of visible rows, and fetches the chunks that are missing for it. */
  show: (first: number, last: number) => void;
  /** Returns all rows that are still in the query cache, in order. */
  loaded: () => T[];
  /** Whether the first chunk is loading and there is nothing to show meanwhile. */
  pending: boolean;
  /** Whether the rows belong to the previous query, because the current one is still loading. */
  stale: boolean;
  error: Error | null;
  retry: () => void;
}

const RANGE_STEP = 25;
const MAX_CACHED_CHAINS = 20;
/** The cursors of recent lists, by query hash. They let the scroll position be restored. */
const chains = new Map<string, CursorChain>();

function cacheChain(hash: string, chain: CursorChain): void {
  chains.delete(hash);
  chains.set(hash, chain);
  for (const oldest of chains.keys()) {
    if (chains.size <= MAX_CACHED_CHAINS) return;
    chains.delete(oldest);
  }
}

interface View<T> {
  hash: string;
  count: number;
  rowsByChunk: ReadonlyMap<number, readonly T[]>;
}

/**
 * Loads the chunks of a paginated list that cover the visible rows. An invalidation refetches only
 * those chunks, however far the user has scrolled.
 */
export function useChunks<T>(source: ChunkSource<T>, { still: frozen = false } = {}): Chunks<T> {
  const client = useQueryClient();
  const hash = hashKey(source.key);
  const [range, setRange] = useState<readonly [number, number]>([0, 0]);
  const [, forceRender] = useState({});
  const chain = chains.get(hash) ?? EMPTY_CHAIN;
  const chunkIndexes = chunksFor(chain, source.size, range[0], range[1]);
  const keyOf = (chunkIndex: number) => [...source.key, chain.cursors[chunkIndex] ?? null];

  const results = useQueries({
    queries: chunkIndexes.map((chunkIndex) => ({
      queryKey: keyOf(chunkIndex),
      queryFn: ({ signal }: { signal: AbortSignal }) =>
        source.read(chain.cursors[chunkIndex] ?? null, signal),
      // A frozen list fetches missing chunks, but does not refetch loaded ones.
      enabled: !frozen || client.getQueryData(keyOf(chunkIndex)) === undefined,
      gcTime: 120_000,
      refetchInterval: frozen ? false : (source.pollIntervalMs ?? false),
    })),
  });

  const rowsByChunk = new Map<number, readonly T[]>();
  chunkIndexes.forEach((chunkIndex, index) => {
    const data = results[index]?.data;
    if (data) rowsByChunk.set(chunkIndex, data.items);
  });

  useLayoutEffect(() => {
    let updated = chain;
    chunkIndexes.forEach((chunkIndex, index) => {
      const data = results[index]?.data;
      if (data) updated = withChunk(updated, chunkIndex, data);
    });
    if (updated === chain) return;
    cacheChain(hash, updated);
    forceRender({});
  });

  const noData = rowsByChunk.size === 0 && chain === EMPTY_CHAIN;
  const currentView: View<T> = {
    hash,
    count: noData ? 0 : rowCount(chain, source.size),
    rowsByChunk,
  };
  const previousView = useRef(currentView);
  const failed = results.find((result) => result.isError && !result.data);
  // Keep showing the previous query's rows until the new query's first chunk arrives.
  const stale =
    noData && !failed && previousView.current.hash !== hash && previousView.current.count > 0;
  const view = stale ? previousView.current : currentView;
  useEffect(() => {
    if (!noData) previousView.current = currentView;
  });

  const size = source.size;
  const show = useCallback((first: number, last: number) => {
    // Round the range, so that scrolling does not update the state for every row.
    const [from, to] = [first - (first % RANGE_STEP), last - (last % RANGE_STEP) + RANGE_STEP];
    setRange((previous) => (previous[0] === from && previous[1] === to ? previous : [from, to]));
  }, []);
  return {
    count: view.count,
    at: (index) => view.rowsByChunk.get(Math.floor(index / size))?.[index % size],
    show,
    loaded: () =>
      chain.cursors.flatMap(
        (cursor) => client.getQueryData<Chunk<T>>([...source.key, cursor])?.items ?? [],
      ),
    pending: noData && !failed && !stale,
    stale,
    error: (failed?.error as Error | undefined) ?? null,
    retry: () => {
      for (const result of results) if (result.isError) void result.refetch();
    },
  };
}
