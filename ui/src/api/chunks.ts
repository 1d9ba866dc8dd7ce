import { hashKey, useMutation, useQueries, useQueryClient } from "@tanstack/react-query";
import { useCallback, useEffect, useLayoutEffect, useRef, useState } from "react";
import { type CursorChain, chunksFor, EMPTY_CHAIN, rowCount, withChunk } from "../lib/cursorChain";

export interface Chunk<T> {
  items: T[];
  next_cursor: string | null;
  /** Whether the search stopped before the chunk was full, and before the end of the list. */
  stopped?: boolean;
  /** Whether the user continued the search for this chunk. */
  extended?: boolean;
}

/** A cursor-paginated list: its query key, its chunk size, and a function that fetches a chunk. */
export interface ChunkSource<T> {
  key: readonly unknown[];
  size: number;
  /** The polling interval in milliseconds, for lists whose changes cause no events. */
  pollIntervalMs?: number;
  read: (cursor: string | null, signal: AbortSignal) => Promise<Chunk<T>>;
  /** Looks for the `limit` items that a stopped chunk lacks. */
  search?: (cursor: string | null, limit: number, signal: AbortSignal) => Promise<Chunk<T>>;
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
  /** Whether the rows end because the search stopped. `searchOlder` continues it. */
  stopped: boolean;
  searchOlder: () => void;
  searching: boolean;
  /** Whether the user continued the search. The list is then not refetched until `restart`. */
  extended: boolean;
  restart: () => void;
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

/** Continues the search of a stopped chunk, and adds what it finds to the cached chunk. */
function useSearch<T>(source: ChunkSource<T>, hash: string) {
  const client = useQueryClient();
  const controller = useRef<AbortController>(null);
  const { mutate, reset, isPending, error } = useMutation({
    mutationFn: async (queryKey: readonly unknown[]) => {
      controller.current = new AbortController();
      const { signal } = controller.current;
      // A refetch that is under way would overwrite the result.
      await client.cancelQueries({ queryKey: source.key });
      const chunk = client.getQueryData<Chunk<T>>(queryKey);
      if (!chunk?.stopped || !source.search) return;
      const older = await source.search(
        chunk.next_cursor,
        source.size - chunk.items.length,
        signal,
      );
      const items = [...chunk.items, ...older.items];
      client.setQueryData<Chunk<T>>(queryKey, { ...older, items, extended: true });
    },
  });
  const cancel = useCallback(() => {
    controller.current?.abort();
    reset();
  }, [reset]);
  // biome-ignore lint/correctness/useExhaustiveDependencies: a search ends when the query changes
  useEffect(() => cancel, [cancel, hash]);
  return { start: mutate, cancel, isPending, error };
}

/**
 * Loads the chunks of a paginated list that cover the visible rows. An invalidation refetches only
 * those chunks, however far the user has scrolled.
 */
export function useChunks<T>(source: ChunkSource<T>, { still = false } = {}): Chunks<T> {
  const client = useQueryClient();
  const hash = hashKey(source.key);
  const [range, setRange] = useState<readonly [number, number]>([0, 0]);
  const [, forceRender] = useState({});
  const chain = chains.get(hash) ?? EMPTY_CHAIN;
  const keyOf = (chunkIndex: number) => [...source.key, chain.cursors[chunkIndex] ?? null];
  const cached = (chunkIndex: number) => client.getQueryData<Chunk<T>>(keyOf(chunkIndex));
  const lastChunk = chain.cursors.length - 1;

  const search = useSearch(source, hash);
  const extended = chain.cursors.some((_, index) => cached(index)?.extended);
  const frozen = still || extended || search.isPending;
  // Chunks in use stay cached. Refetching one could change the cursor of an extended one.
  const kept = extended ? [...chain.cursors.keys()].filter(cached) : [];
  const chunkIndexes = [
    ...new Set([...chunksFor(chain, source.size, range[0], range[1]), ...kept]),
  ].sort((a, b) => a - b);

  const results = useQueries({
    queries: chunkIndexes.map((chunkIndex) => ({
      queryKey: keyOf(chunkIndex),
      queryFn: ({ signal }: { signal: AbortSignal }) =>
        source.read(chain.cursors[chunkIndex] ?? null, signal),
      // A frozen list fetches missing chunks, but does not refetch loaded ones.
      enabled: !frozen || cached(chunkIndex) === undefined,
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

  const noData =
    rowsByChunk.size === 0 && (chain === EMPTY_CHAIN || rowCount(chain, source.size) === 0);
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
    error: (failed?.error as Error | undefined) ?? search.error,
    retry: () => {
      for (const result of results) if (result.isError) void result.refetch();
      if (search.error) search.start(keyOf(lastChunk));
    },
    stopped: cached(lastChunk)?.stopped ?? false,
    searchOlder: () => search.start(keyOf(lastChunk)),
    searching: search.isPending,
    extended,
    restart: () => {
      search.cancel();
      chains.delete(hash);
      void client.resetQueries({ queryKey: source.key });
    },
  };
}
