import { expect, test, vi } from "vitest";
import { canRefetch, readPage, SEARCH_REQUESTS } from "./pages";

/** A list of the multiples of 7 below 50, of which one request examines five numbers. */
async function read({ limit, cursor }: { limit: number; cursor: string | undefined }) {
  const items: number[] = [];
  let at = Number(cursor ?? 0);
  for (const end = at + 5; at < Math.min(end, 50) && items.length < limit; at++) {
    if (at % 7 === 0) items.push(at);
  }
  return { items, next_cursor: at < 50 ? String(at) : null };
}

test("short and empty pages are joined to full ones", async () => {
  const first = await readPage(5, null, read, SEARCH_REQUESTS);
  expect(first.items).toEqual([0, 7, 14, 21, 28]);
  const second = await readPage(5, first.next_cursor, read, SEARCH_REQUESTS);
  expect(second).toMatchObject({ items: [35, 42, 49], next_cursor: null, stopped: false });
});

test("a search stops after three requests, and continues from its cursor", async () => {
  const counted = vi.fn(read);
  const first = await readPage(5, null, counted);
  expect(counted).toHaveBeenCalledTimes(3);
  expect(first).toEqual({ items: [0, 7, 14], next_cursor: "15", stopped: true, requests: 3 });
  expect((await readPage(5, first.next_cursor, read)).items).toEqual([21, 28]);
});

test("a search has not stopped if its last request fills the page or ends the list", async () => {
  expect(await readPage(3, null, read)).toMatchObject({ stopped: false, requests: 3 });
  expect(await readPage(5, "35", read)).toMatchObject({ stopped: false, requests: 3 });
});

test("a list that took many requests is not refetched", async () => {
  const page = await readPage(5, null, read);
  expect(canRefetch(undefined)).toBe(true);
  expect(canRefetch({ pages: [page, page] })).toBe(true);
  expect(canRefetch({ pages: [page, page, page] })).toBe(false);
});
