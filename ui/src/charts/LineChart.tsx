import { type PointerEvent, type ReactNode, useId } from "react";
import { useZone } from "../lib/prefs";
import { formatMillis } from "../lib/time";
import { durationTicks, isolatedPoints, linear, logarithmic, type Scale } from "./scale";
import { tickLabel, timeTicks } from "./TimeBars";
import { useHover } from "./useHover";
import { useWidth } from "./useWidth";

export interface Point {
  at: number;
  values: readonly (number | null)[];
}

export interface LineSeries {
  label: string;
  stroke: string;
  dash?: string;
}

const PAD = { left: 46, right: 4, top: 8, bottom: 18 };

/** A line chart over time. Without `axis`, its values are durations in milliseconds. */
export function LineChart({
  points,
  series,
  since,
  until,
  height = 104,
  log = false,
  axis,
  backdrop,
  label,
  tip,
  onPick,
}: {
  points: readonly Point[];
  series: readonly LineSeries[];
  since: number;
  until: number;
  height?: number;
  /**
   * Use a logarithmic axis that starts at 1 ms, for small values with occasional large outliers.
   */
  log?: boolean;
  axis?: { ticks: number[]; format: (tick: number) => string };
  /** What is drawn behind the lines, given the scales. */
  backdrop?: (x: Scale, y: (value: number) => number) => ReactNode;
  label: string;
  tip: (point: Point) => ReactNode;
  onPick?: (point: Point) => void;
}) {
  const [ref, width] = useWidth<HTMLDivElement>();
  const [hovered, setHovered, leave] = useHover<Point>();
  const zone = useZone();
  const title = useId();
  const highest = Math.max(
    1,
    ...points.flatMap((point) => point.values.map((value) => value ?? 0)),
  );
  const ticks = axis?.ticks ?? (log ? logDurationTicks(highest) : durationTicks(highest, 2));
  const x = linear([since, until], [PAD.left, Math.max(PAD.left + 10, width - PAD.right)]);
  const yRange: [number, number] = [height - PAD.bottom, PAD.top];
  const linearY = linear([Math.min(0, ...ticks), ticks.at(-1) as number], yRange);
  const logY = logarithmic([1, ticks.at(-1) as number], yRange);
  const y = (value: number) => (log ? logY(Math.max(1, value)) : linearY(value));

  const showNearest = (event: PointerEvent) => {
    const at = x.invert(event.clientX - event.currentTarget.getBoundingClientRect().left);
    let best: Point | null = null;
    for (const point of points) {
      if (best === null || Math.abs(point.at - at) < Math.abs(best.at - at)) best = point;
    }
    setHovered(best);
  };

  return (
    <div ref={ref} style={{ position: "relative" }}>
      {/* biome-ignore lint/a11y/useKeyWithClickEvents: the same points are links in the history */}
      <svg
        className="chart"
        height={height}
        role="img"
        aria-labelledby={title}
        style={{ cursor: onPick ? "pointer" : undefined }}
        onPointerDown={showNearest}
        onPointerMove={showNearest}
        onPointerLeave={leave}
        onClick={() => hovered && onPick?.(hovered)}
      >
        <title id={title}>{label}</title>
        {ticks.map((tick) => (
          <g key={tick}>
            <line className="axis" x1={PAD.left} x2={width - PAD.right} y1={y(tick)} y2={y(tick)} />
            <text x={PAD.left - 6} y={y(tick) + 3.5} textAnchor="end">
              {tick === 0
                ? "0"
                : (axis?.format(tick) ?? formatMillis(tick).replace(/\.0+(?= )/, ""))}
            </text>
          </g>
        ))}
        {timeTicks(since, until, width, zone).map((tick) =>
          x(tick) > PAD.left + 12 && x(tick) < width - 14 ? (
            <text key={tick} x={x(tick)} y={height - 4} textAnchor="middle">
              {tickLabel(tick, zone, false)}
            </text>
          ) : null,
        )}
        {backdrop?.(x, y)}
        {series.map((line, index) => (
          <g key={line.label}>
            <path
              d={pathOf(points, index, x, y)}
              fill="none"
              stroke={line.stroke}
              strokeWidth={1.5}
              strokeDasharray={line.dash}
              strokeLinejoin="round"
            />
            {isolatedPoints(points, index).map(({ at, value }) => (
              <circle key={at} cx={x(at)} cy={y(value)} r={2} fill={line.stroke} />
            ))}
          </g>
        ))}
        {hovered && (
          <line
            x1={x(hovered.at)}
            x2={x(hovered.at)}
            y1={PAD.top}
            y2={height - PAD.bottom}
            stroke="var(--line-strong)"
          />
        )}
      </svg>
      {hovered && (
        <div
          className="chart-tip"
          style={{
            top: 0,
            ...(x(hovered.at) > width / 2
              ? { right: width - x(hovered.at) + 8 }
              : { left: x(hovered.at) + 8 }),
          }}
        >
          {tip(hovered)}
        </div>
      )}
    </div>
  );
}

const ROUND_DURATIONS_MS = [1, 10, 100, 1_000, 10_000, 60_000, 600_000, 3_600_000, 86_400_000];

/** Round durations up to `max` for a logarithmic axis. Long lists keep every second tick. */
function logDurationTicks(max: number): number[] {
  const last = ROUND_DURATIONS_MS.findIndex((duration) => duration >= max);
  const needed =
    last < 0
      ? [...ROUND_DURATIONS_MS, 10 ** Math.ceil(Math.log10(max))]
      : ROUND_DURATIONS_MS.slice(0, Math.max(1, last) + 1);
  if (needed.length < 5) return needed;
  return needed.filter((_, index) => (needed.length - 1 - index) % 2 === 0 || index === 0);
}

function pathOf(
  points: readonly Point[],
  index: number,
  x: (value: number) => number,
  y: (value: number) => number,
): string {
  let path = "";
  let penDown = false;
  for (const point of points) {
    const value = point.values[index];
    if (value === null || value === undefined) {
      penDown = false;
      continue;
    }
    path += `${penDown ? "L" : "M"}${x(point.at).toFixed(1)} ${y(value).toFixed(1)}`;
    penDown = true;
  }
  return path;
}
