import type { BandOut } from "../api/schema";

const ID = "hatching";

/** The SVG attributes for a period in which nothing could run. */
export const HATCHED = { fill: `url(#${ID})`, rx: 2 } as const;

/** Defines the pattern that `HATCHED` uses. Render it once per page. */
export function Hatching() {
  return (
    <defs>
      <pattern
        id={ID}
        width={6}
        height={6}
        patternUnits="userSpaceOnUse"
        patternTransform="rotate(45)"
      >
        <rect width={6} height={6} fill="var(--quiet-fill)" opacity={0.14} />
        <rect width={1.5} height={6} fill="var(--quiet-fill)" opacity={0.6} />
      </pattern>
    </defs>
  );
}

/** The horizontal position and width of a band, clipped to the axis. */
export function bandExtent(
  band: Pick<BandOut, "since" | "until">,
  x: (at: number) => number,
  width: number,
): { x: number; width: number } {
  const from = Math.max(0, x(Date.parse(band.since)));
  const until = band.until === null ? width : Math.min(width, x(Date.parse(band.until)));
  return { x: from, width: Math.max(1.5, until - from) };
}
