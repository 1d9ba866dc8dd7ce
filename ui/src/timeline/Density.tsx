import { type PointerEvent, useState } from "react";
import type { TimelineOut } from "../api/schema";
import { describeCounts, linear } from "../charts/scale";
import { tickLabel, timeTicks } from "../charts/TimeBars";
import { useHover } from "../charts/useHover";
import { useZone } from "../lib/prefs";
import { count } from "../lib/text";
import { exactTime, formatDuration } from "../lib/time";
import type { View } from "../lib/timeline";

export const STRIP_HEIGHT = 74;

/**
 * A histogram of past and upcoming runs, which shows load spikes. Dragging selects a time range.
 */
export function Density({
  data,
  view,
  width,
  x,
  onSelect,
}: {
  data: TimelineOut;
  view: View;
  width: number;
  x: (at: number) => number;
  onSelect: (from: number, to: number) => void;
}) {
  const zone = useZone();
  const [drag, setDrag] = useState<[number, number] | null>(null);
  const [hover, setHover, leave] = useHover<{ x: number; content: React.ReactNode }>();
  const past = data.past.map((bucket) => ({
    at: Date.parse(bucket.start),
    good: bucket.succeeded,
    bad: bucket.failed,
    warn: bucket.skipped + bucket.cancelled,
  }));
  // The server's counts are complete only within this range.
  const countedRange = [Date.parse(data.complete_since), Date.parse(data.complete_until)] as const;
  const ahead = data.ahead.map((bucket) => ({ at: Date.parse(bucket.start), fires: bucket.fires }));
  const byStep = new Map<number, [number, number, number, number]>();
  for (const bucket of past) byStep.set(bucket.at, [bucket.good, bucket.bad, bucket.warn, 0]);
  for (const bucket of ahead) {
    const [good, bad, warn] = byStep.get(bucket.at) ?? [0, 0, 0];
    byStep.set(bucket.at, [good, bad, warn, bucket.fires]);
  }
  const columns = [...byStep].map(([start, values]) => ({ at: start, values }));
  const highest = Math.max(
    1,
    ...columns.map(({ values }) => values.reduce((sum, value) => sum + value, 0)),
  );
  const y = linear([0, highest], [STRIP_HEIGHT, 22]);
  const bar = Math.max(1, x(view.since + view.step) - x(view.since) - 1);
  const axis = timeTicks(view.since, view.until, width, zone);

  const at = (event: PointerEvent<SVGSVGElement>) =>
    event.clientX - event.currentTarget.getBoundingClientRect().left;
  const timeAt = (offsetX: number) => view.since + (offsetX / width) * (view.until - view.since);
  const showValues = (event: PointerEvent<SVGSVGElement>) => {
    const offsetX = at(event);
    const start = view.since + Math.floor((timeAt(offsetX) - view.since) / view.step) * view.step;
    const bucket = past.find((found) => found.at === start);
    const next = ahead.find((found) => found.at === start);
    setHover({
      x: offsetX,
      content: (
        <>
          {exactTime(start, zone)} + {formatDuration(view.step)}
          {bucket && (
            <>
              <br />
              {bucket.good} succeeded, {bucket.bad} failed, {bucket.warn} skipped
            </>
          )}
          {next && (
            <>
              <br />
              {count(next.fires, "upcoming run")}
            </>
          )}
          {!bucket && !next && (
            <>
              <br />
              {start < countedRange[0] || start + view.step > countedRange[1]
                ? "not counted"
                : "nothing"}
            </>
          )}
        </>
      ),
    });
  };

  return (
    <div style={{ position: "relative" }}>
      <svg
        className="chart"
        width={width}
        height={STRIP_HEIGHT + 24}
        style={{ width, cursor: "crosshair", touchAction: "pan-y" }}
        role="img"
        aria-label={`Past and upcoming runs: ${describeCounts(
          columns,
          ["succeeded", "failed", "skipped", "upcoming"],
          (start) => exactTime(start, zone),
        )}`}
        onPointerDown={(event) => {
          event.currentTarget.setPointerCapture(event.pointerId);
          setDrag([at(event), at(event)]);
          showValues(event);
        }}
        onPointerMove={(event) => {
          if (drag) setDrag([drag[0], at(event)]);
          showValues(event);
        }}
        onPointerUp={() => {
          if (drag && Math.abs(drag[1] - drag[0]) > 8) {
            const [from, to] = [Math.min(...drag), Math.max(...drag)];
            onSelect(timeAt(from), timeAt(to));
          }
          setDrag(null);
        }}
        onPointerLeave={leave}
      >
        {[
          [view.since, Math.min(countedRange[0], view.until)] as const,
          [Math.max(countedRange[1], view.since), view.until] as const,
        ].map(([from, to]) =>
          to > from ? (
            <rect
              key={from}
              data-unknown
              x={x(from)}
              width={x(to) - x(from)}
              y={22}
              height={STRIP_HEIGHT - 22}
              fill="var(--quiet-fill)"
              opacity={0.15}
            />
          ) : null,
        )}
        <line className="axis" x1={0} x2={width} y1={STRIP_HEIGHT} y2={STRIP_HEIGHT} />
        <text x={width} y={14} textAnchor="end">
          up to {highest.toLocaleString("en")}
        </text>
        {past.map((bucket) => (
          <g key={`p${bucket.at}`}>
            <rect
              x={x(bucket.at)}
              width={bar}
              y={y(bucket.good)}
              height={STRIP_HEIGHT - y(bucket.good)}
              fill="var(--good-fill)"
            />
            <rect
              x={x(bucket.at)}
              width={bar}
              y={y(bucket.good + bucket.bad)}
              height={y(bucket.good) - y(bucket.good + bucket.bad)}
              fill="var(--bad-fill)"
            />
            <rect
              x={x(bucket.at) + 0.5}
              width={Math.max(1, bar - 1)}
              y={y(bucket.good + bucket.bad + bucket.warn)}
              height={y(bucket.good + bucket.bad) - y(bucket.good + bucket.bad + bucket.warn)}
              fill="none"
              stroke="var(--warn-fill)"
              strokeWidth={bucket.warn ? 1 : 0}
            />
          </g>
        ))}
        {ahead.map((bucket) => {
          const below = past.find((found) => found.at === bucket.at);
          const base = below ? below.good + below.bad + below.warn : 0;
          return (
            <rect
              key={`a${bucket.at}`}
              x={x(bucket.at)}
              width={bar}
              y={y(base + bucket.fires)}
              height={y(base) - y(base + bucket.fires)}
              fill="var(--quiet-fill)"
              opacity={0.55}
            />
          );
        })}
        {axis.map((tick) =>
          x(tick) > 14 && x(tick) < width - 14 ? (
            <text key={tick} x={x(tick)} y={STRIP_HEIGHT + 15} textAnchor="middle">
              {tickLabel(tick, zone, true)}
            </text>
          ) : null,
        )}
        {drag && Math.abs(drag[1] - drag[0]) > 3 && (
          <rect
            x={Math.min(...drag)}
            width={Math.abs(drag[1] - drag[0])}
            y={4}
            height={STRIP_HEIGHT - 4}
            fill="var(--busy-fill)"
            opacity={0.2}
          />
        )}
      </svg>
      {hover && !drag && (
        <div
          className="chart-tip"
          style={{
            top: 2,
            ...(hover.x > width / 2 ? { right: width - hover.x + 12 } : { left: hover.x + 12 }),
          }}
        >
          {hover.content}
        </div>
      )}
    </div>
  );
}
