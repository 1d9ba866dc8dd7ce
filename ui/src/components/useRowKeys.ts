import { useState } from "react";
import { usePageShortcuts } from "./shortcuts";

/** `j` and `k` move through rows, Enter opens one, `x` selects it. */
export function useRowKeys({
  length,
  scrollTo,
  open,
  toggle,
  clear,
}: {
  length: number;
  scrollTo: (index: number) => void;
  open: (index: number) => void;
  toggle?: (index: number) => void;
  clear?: () => void;
}): number {
  const [current, setCurrent] = useState(-1);
  const move = (by: number) => {
    if (length === 0) return;
    const next = Math.max(0, Math.min(length - 1, current + by));
    setCurrent(next);
    scrollTo(next);
  };
  usePageShortcuts({
    j: () => move(1),
    k: () => move(-1),
    Enter: () => {
      if (current >= 0 && current < length) open(current);
    },
    x: () => {
      if (current >= 0 && current < length) toggle?.(current);
    },
    Escape: () => {
      setCurrent(-1);
      clear?.();
    },
  });
  return current;
}
