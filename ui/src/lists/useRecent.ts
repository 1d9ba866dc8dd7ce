import { useDebouncedValue } from "@mantine/hooks";
import { useRef } from "react";
import type { Chunks } from "../api/chunks";
import type { Result } from "../lib/resultBars";

const BLOCK_SIZE = 25;
const DEBOUNCE_MS = 100;

/** The part of a row that needs the history of its job or monitor. */
export interface Recent {
  id: string;
  lastSuccessAt: string | null;
  /** Newest first, each with the route that shows it. */
  results: readonly (Result & { path: string })[];
}

/** The recent results of the visible rows, which `useBlocks` fetches when scrolling stops. */
export function useRecent(
  list: Chunks<{ id: string }>,
  { first, last }: { first: number; last: number },
  useBlocks: (blocks: string[][]) => Recent[],
): ReadonlyMap<string, Recent | undefined> {
  const [settled] = useDebouncedValue(
    `${Math.floor(first / BLOCK_SIZE)} ${Math.floor(last / BLOCK_SIZE)}`,
    DEBOUNCE_MS,
  );
  const [from, to] = settled.split(" ").map(Number) as [number, number];
  const blocks = Array.from({ length: to - from + 1 }, (_, index) =>
    Array.from({ length: BLOCK_SIZE }, (_, row) => list.at((from + index) * BLOCK_SIZE + row)?.id)
      .filter((id) => id !== undefined)
      .sort(),
  );
  // A change of health moves rows to other blocks. They keep their results while those load.
  const shown = useRef(new Map<string, Recent | undefined>());
  const found = new Map(blocks.flat().map((id) => [id, shown.current.get(id)]));
  for (const recent of useBlocks(blocks)) found.set(recent.id, recent);
  shown.current = found;
  return found;
}
