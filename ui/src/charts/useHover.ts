import { type PointerEvent, useEffect, useState } from "react";

/**
 * The part of a chart whose values are shown, and a handler for `onPointerLeave`.
 * A finger leaves as soon as it is lifted, so after a tap the values stay until the next tap.
 */
export function useHover<T>() {
  const [hovered, setHovered] = useState<T | null>(null);
  useEffect(() => {
    const clear = () => setHovered(null);
    // In the capture phase, so that a tap on the chart can then show other values.
    document.addEventListener("pointerdown", clear, true);
    document.addEventListener("pointercancel", clear, true);
    return () => {
      document.removeEventListener("pointerdown", clear, true);
      document.removeEventListener("pointercancel", clear, true);
    };
  }, []);
  const leave = (event: PointerEvent) => {
    if (event.pointerType !== "touch") setHovered(null);
  };
  return [hovered, setHovered, leave] as const;
}
