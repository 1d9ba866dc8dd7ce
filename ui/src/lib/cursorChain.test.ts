import { describe, expect, it } from "vitest";
import {
  type CursorChain,
  chunksFor,
  EMPTY_CHAIN,
  PLACEHOLDER_ROWS,
  rowCount,
  withChunk,
} from "./cursorChain";

const SIZE = 100;
const full = (next: string | null) => ({ items: { length: SIZE }, next_cursor: next });

function known(...cursors: string[]): CursorChain {
  return { cursors: [null, ...cursors], tail: null };
}

describe("a list in chunks", () => {
  it("appends each next cursor, and ends at a chunk without one", () => {
    let chain = withChunk(EMPTY_CHAIN, 0, full("a"));
    expect(chain).toEqual(known("a"));
    expect(rowCount(chain, SIZE)).toBe(SIZE + PLACEHOLDER_ROWS);
    chain = withChunk(chain, 1, full("b"));
    chain = withChunk(chain, 2, { items: { length: 7 }, next_cursor: null });
    expect(rowCount(chain, SIZE)).toBe(207);
  });

  it("returns the same object if a refetched chunk changes nothing", () => {
    const chain = known("a", "b");
    expect(withChunk(chain, 0, full("a"))).toBe(chain);
    const ended = { cursors: [null], tail: 3 };
    expect(withChunk(ended, 0, { items: { length: 3 }, next_cursor: null })).toBe(ended);
  });

  it("drops later cursors if a chunk's next cursor has changed", () => {
    expect(withChunk(known("a", "b", "c"), 1, full("x"))).toEqual(known("a", "x"));
    expect(withChunk(known("a", "b"), 0, { items: { length: 2 }, next_cursor: null })).toEqual({
      cursors: [null],
      tail: 2,
    });
  });

  it("ends at a chunk whose search stopped, until that chunk is full", () => {
    const chain = withChunk(known("a"), 1, {
      items: { length: 2 },
      next_cursor: "b",
      stopped: true,
    });
    expect(rowCount(chain, SIZE)).toBe(102);
    expect(chunksFor(chain, SIZE, 100, 900)).toEqual([1]);
    expect(withChunk(chain, 1, full("c"))).toEqual(known("a", "c"));
  });

  it("ignores a chunk whose cursor was dropped during the fetch", () => {
    const chain = known("a");
    expect(withChunk(chain, 5, full("z"))).toBe(chain);
  });

  it("selects the visible chunks, and the next one when it is close", () => {
    const chain = known("a", "b", "c", "d");
    expect(chunksFor(chain, SIZE, 0, 25)).toEqual([0]);
    expect(chunksFor(chain, SIZE, 60, 85)).toEqual([0, 1]);
    expect(chunksFor(chain, SIZE, 190, 215)).toEqual([1, 2]);
    // The scrollbar was dragged to the last known row.
    expect(chunksFor(chain, SIZE, 400, 430)).toEqual([4]);
    expect(chunksFor(EMPTY_CHAIN, SIZE, 900, 925)).toEqual([0]);
  });
});
