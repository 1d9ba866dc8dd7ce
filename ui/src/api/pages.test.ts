import { expect, test } from "vitest";
import { readFullPage } from "./pages";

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
  const first = await readFullPage(5, null, read);
  expect(first.items).toEqual([0, 7, 14, 21, 28]);
  const second = await readFullPage(5, first.next_cursor, read);
  expect(second).toEqual({ items: [35, 42, 49], next_cursor: null });
});
