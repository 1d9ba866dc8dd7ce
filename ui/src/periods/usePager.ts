import { useLayoutEffect, useRef, useState } from "react";
import { flushSync } from "react-dom";

/** The part of the visible width that one step scrolls. The rest is taken by the names. */
const STEP = 0.6;

/**
 * Moves through periods: first within the grid's scrolling `box`, and at its edge to another page.
 * The box scrolls from the right, so its `scrollLeft` is 0 at the newest period and else negative.
 */
export function usePager() {
  const box = useRef<HTMLDivElement>(null);
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const [hidesOlder, setHidesOlder] = useState(false);
  const [hidesNewer, setHidesNewer] = useState(false);
  const measure = () => {
    const { scrollLeft = 0, scrollWidth = 0, clientWidth = 0 } = box.current ?? {};
    setHidesOlder(scrollWidth - clientWidth + scrollLeft > 1);
    setHidesNewer(scrollLeft < -1);
  };
  useLayoutEffect(() => {
    const resized = new ResizeObserver(measure);
    if (box.current) resized.observe(box.current);
    return () => resized.disconnect();
  });
  const scroll = (direction: number) =>
    box.current?.scrollBy({ left: direction * STEP * box.current.clientWidth });
  const turn = (to: readonly string[], edge: "newest" | "oldest") => {
    // A newer page is cached, and may be wider than this one, so it is rendered first.
    flushSync(() => setCursors(to));
    box.current?.scrollTo({ left: edge === "newest" ? 0 : -box.current.scrollWidth });
  };
  return {
    box,
    measure,
    cursor: cursors.at(-1),
    hidesOlder,
    hasNewer: hidesNewer || cursors.length > 0,
    older(next: string | null) {
      if (hidesOlder) scroll(-1);
      else if (next && !cursors.includes(next)) turn([...cursors, next], "newest");
    },
    newer() {
      if (hidesNewer) scroll(1);
      else turn(cursors.slice(0, -1), "oldest");
    },
  };
}
