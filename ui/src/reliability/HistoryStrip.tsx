import type { PointerEvent } from "react";
import { count } from "../lib/text";
import { addDays, formatRate, shortDate } from "./format";
import "./reliability.css";

/** Each kind of day has its own height as well as its own color. */
const MARKS = {
  up: { label: "Up", className: "day-up", height: 14 },
  partial: { label: "Some downtime", className: "day-partial", height: 18 },
  down: { label: "Down 50% or more", className: "day-down", height: 22 },
  none: { label: "No data", className: "day-none", height: 4 },
};
const HEIGHT = 22;

function markOf(uptime: number | null) {
  if (uptime === null) return MARKS.none;
  if (uptime === 1) return MARKS.up;
  return uptime > 0.5 ? MARKS.partial : MARKS.down;
}

/** A monitor's uptime on each day, beginning with the date `from`. */
export function HistoryStrip({
  history,
  from,
}: {
  history: readonly (number | null)[];
  from: string;
}) {
  const marks = history.map(markOf);
  const summary = Object.values(MARKS).flatMap((mark) => {
    const days = marks.filter((other) => other === mark).length;
    return days ? [`${mark.label}: ${count(days, "day")}`] : [];
  });
  const updateTooltip = (event: PointerEvent<SVGSVGElement>) => {
    const box = event.currentTarget.getBoundingClientRect();
    const index = Math.floor(((event.clientX - box.left) / box.width) * history.length);
    const uptime = history[index] ?? null;
    const text = uptime === null ? "No data" : `Uptime: ${formatRate(uptime)}`;
    event.currentTarget.dataset.tip = `${shortDate(addDays(from, index))}\n${text}`;
  };
  return (
    <svg
      className="history-strip"
      viewBox={`0 0 ${history.length} ${HEIGHT}`}
      preserveAspectRatio="none"
      height={HEIGHT}
      role="img"
      aria-label={summary.join(", ")}
      data-tip=""
      onPointerMove={updateTooltip}
      onPointerDown={updateTooltip}
    >
      {Object.values(MARKS).map((mark) => (
        <path
          key={mark.label}
          className={mark.className}
          d={marks
            .map((day, index) =>
              day === mark ? `M${index} ${HEIGHT}v${-mark.height}h0.75v${mark.height}z` : "",
            )
            .join("")}
        />
      ))}
    </svg>
  );
}

export function HistoryLegend() {
  return (
    <div className="legend">
      {Object.values(MARKS).map((mark) => (
        <span key={mark.label}>
          <i className={mark.className} /> {mark.label}
        </span>
      ))}
    </div>
  );
}
