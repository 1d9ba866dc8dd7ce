import { utcTicks } from "d3-time";
import { type ReactNode, useId } from "react";
import { useZone } from "../lib/prefs";
import { clockTime, formatDay, zoneOffset } from "../lib/time";
import { countTicks, linear } from "./scale";
import { useHover } from "./useHover";
import { useWidth } from "./useWidth";

export interface Bar {
  at: number;
  /** The stacked values from bottom to top, in the order of `series`. */
  values: readonly number[];
}

export interface Series {
  label: string;
  fill: string;
  hollow?: boolean;
}

const PAD = { left: 34, right: 2, top: 8, bottom: 18 };

/** Ticks for a time axis, aligned to whole hours and days in `zone`. */
export function timeTicks(since: number, until: number, width: number, zone: string) {
  const tickCount = Math.max(2, Math.floor(width / 90));
  const toWallClock = (at: number) => new Date(at + zoneOffset(at, zone));
  // Convert each tick with its own UTC offset, which may change within the range.
  const ticks = utcTicks(toWallClock(since), toWallClock(until), tickCount).map((tick) => {
    const guess = tick.getTime() - zoneOffset(tick.getTime(), zone);
    return tick.getTime() - zoneOffset(guess, zone);
  });
  return [...new Set(ticks)].filter((at) => at >= since && at <= until);
}

export function tickLabel(at: number, zone: string, wide: boolean): string {
  const time = clockTime(at, zone, false);
  if (time === "00:00") return formatDay(at, zone).replace(/^\w+ /, "");
  return wide ? time : clockTime(at, zone, at % 60_000 !== 0);
}

/** A stacked bar chart over time. */
export function TimeBars({
  bars,
  series,
  since,
  until,
  step,
  height = 132,
  label,
  tip,
}: {
  bars: readonly Bar[];
  series: readonly Series[];
  since: number;
  until: number;
  step: number;
  height?: number;
  label: string;
  tip: (bar: Bar) => ReactNode;
}) {
  const [ref, width] = useWidth<HTMLDivElement>();
  const [hovered, setHovered, leave] = useHover<Bar>();
  const zone = useZone();
  const title = useId();
  const highest = Math.max(
    1,
    ...bars.map((bar) => bar.values.reduce((sum, value) => sum + value, 0)),
  );
  const ticks = countTicks(highest);
  const x = linear([since, until], [PAD.left, Math.max(PAD.left + 10, width - PAD.right)]);
  const y = linear([0, ticks.at(-1) as number], [height - PAD.bottom, PAD.top]);
  const barWidth = Math.max(
    1,
    x(since + step) - x(since) - (width / ((until - since) / step) > 4 ? 1 : 0),
  );

  return (
    <div ref={ref} style={{ position: "relative" }}>
      <svg className="chart" height={height} role="img" aria-labelledby={title}>
        <title id={title}>{label}</title>
        {ticks.map((tick) => (
          <g key={tick}>
            <line className="axis" x1={PAD.left} x2={width - PAD.right} y1={y(tick)} y2={y(tick)} />
            <text x={PAD.left - 6} y={y(tick) + 3.5} textAnchor="end">
              {tick >= 10_000 ? `${tick / 1_000}k` : tick.toLocaleString("en")}
            </text>
          </g>
        ))}
        {timeTicks(since, until, width, zone).map((tick) =>
          x(tick) > PAD.left + 12 && x(tick) < width - 14 ? (
            <text key={tick} x={x(tick)} y={height - 4} textAnchor="middle">
              {tickLabel(tick, zone, step >= 60_000)}
            </text>
          ) : null,
        )}
        {bars.map((bar) => {
          let below = 0;
          return (
            <g key={bar.at} opacity={hovered && hovered.at !== bar.at ? 0.55 : 1}>
              {bar.values.map((value, index) => {
                if (value === 0) return null;
                const part = series[index] as Series;
                const top = y(below + value);
                const bottom = y(below);
                below += value;
                return (
                  <rect
                    key={part.label}
                    x={x(bar.at)}
                    width={barWidth}
                    y={top}
                    height={Math.max(1, bottom - top)}
                    fill={part.hollow ? "none" : part.fill}
                    stroke={part.hollow ? part.fill : undefined}
                  />
                );
              })}
              <rect
                x={x(bar.at)}
                width={barWidth + 1}
                y={PAD.top}
                height={height - PAD.top - PAD.bottom}
                fill="transparent"
                onPointerEnter={() => setHovered(bar)}
                onPointerDown={() => setHovered(bar)}
                onPointerLeave={leave}
              />
            </g>
          );
        })}
      </svg>
      {hovered && (
        <div
          className="chart-tip"
          style={{
            top: 0,
            ...(x(hovered.at) > width / 2
              ? { right: width - x(hovered.at) + 8 }
              : { left: x(hovered.at) + barWidth + 8 }),
          }}
        >
          {tip(hovered)}
        </div>
      )}
    </div>
  );
}
