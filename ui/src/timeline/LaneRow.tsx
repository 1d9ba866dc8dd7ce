import { useState } from "react";
import { Link, useNavigate } from "react-router";
import type { BandOut } from "../api/schema";
import type { Column } from "../lib/periodReport";
import { useZone } from "../lib/prefs";
import { exactTime } from "../lib/time";
import {
  describeLane,
  hasTrouble,
  type Lane,
  lanePath,
  type Mark,
  marksOf,
  wrapName,
} from "../lib/timeline";
import { bandExtent, HATCHED } from "./bands";
import { Counts, Why } from "./Report";

/** A generous estimate of the average character width of a job's name, in pixels. */
const CHARACTER_WIDTH = 7.4;
const HEIGHT = 24;

export function LaneRow({
  lane,
  pauses,
  columns,
  left,
  stacked,
  width,
  x,
  now,
}: {
  lane: Lane;
  /** When the job was paused. */
  pauses: readonly BandOut[];
  columns: readonly Column[];
  left: number;
  stacked: boolean;
  width: number;
  x: (at: number) => number;
  now: number;
}) {
  const navigate = useNavigate();
  const zone = useZone();
  const [hover, setHover] = useState<Mark | null>(null);
  const marks = marksOf(lane, x);
  const { name } = lane;
  const down = lane.down
    .map(({ since, until }) => ({ since, until: until ?? new Date(now).toISOString() }))
    .filter(({ since, until }) => x(Date.parse(since)) <= width && x(Date.parse(until)) >= 0);
  const lines = wrapName(name, Math.floor((stacked ? width : left - 24) / CHARACTER_WIDTH));
  const fitsFully = lines.join("") === name;
  return (
    <div
      className={`lane${stacked ? " stacked" : ""}`}
      style={stacked ? undefined : { gridTemplateColumns: `${left}px ${width}px 1fr` }}
      data-lane={name}
    >
      <Link
        className={`name lane-name${hasTrouble(lane) ? " tone-bad" : ""}`}
        to={lanePath(lane)}
        aria-label={fitsFully ? name : undefined}
        data-tip={fitsFully ? undefined : name}
      >
        {lines.map((line) => (
          <span key={line}>{line}</span>
        ))}
      </Link>
      <div style={{ position: "relative" }}>
        <svg width={width} height={HEIGHT} role="img" aria-label={describeLane(lane)}>
          {lane.keptSince && (
            <DeletedNote
              label={lane.kind === "job" ? "successes deleted" : "reports deleted"}
              end={Math.min(width, x(Date.parse(lane.keptSince)))}
            />
          )}
          {down.map((time) => (
            <rect
              key={time.since}
              data-band="down"
              {...bandExtent(time, x, width)}
              y={2}
              height={HEIGHT - 4}
              fill="var(--bad-fill)"
              opacity={0.25}
            >
              <title>Down from {exactTime(Date.parse(time.since), zone)}</title>
            </rect>
          ))}
          {pauses.map((pause) => (
            <rect
              key={pause.since}
              data-band="pause"
              {...bandExtent(pause, x, width)}
              y={4}
              height={HEIGHT - 8}
              {...HATCHED}
            />
          ))}
          {marks.map((mark) => (
            // biome-ignore lint/a11y/noStaticElementInteractions: the history has them as links
            <g
              key={`${mark.state}${mark.since}`}
              data-mark={mark.state}
              style={{ cursor: "pointer" }}
              onPointerEnter={() => setHover(mark)}
              onPointerLeave={() => setHover(null)}
              onClick={() => void navigate(mark.to)}
            >
              <rect
                x={mark.x - 1}
                y={0}
                width={Math.max(mark.width, (mark.startedX ?? 0) - mark.x + 3) + 3}
                height={HEIGHT}
                fill="transparent"
              />
              {mark.count === 1 ? <Point mark={mark} /> : <Band mark={mark} />}
            </g>
          ))}
        </svg>
        {hover && (
          <div
            className="chart-tip"
            style={{
              bottom: HEIGHT,
              ...(hover.x > width / 2 ? { right: width - hover.x } : { left: hover.x + 6 }),
            }}
          >
            {hover.atLeast && "At least "}
            {hover.summary}
            <br />
            {exactTime(hover.since, zone)}
            {hover.count > 1 && (
              <>
                <br />
                to {exactTime(hover.until, zone)}
              </>
            )}
          </div>
        )}
      </div>
      {lane.report && <Counts row={lane.report} columns={columns} />}
      {lane.report && <Why row={lane.report} now={now} />}
    </div>
  );
}

/** Marks the part of a lane in which retention has deleted runs. */
function DeletedNote({ label, end }: { label: string; end: number }) {
  return (
    <g data-band="deleted">
      <title>{label}</title>
      <line x1={0} x2={end} y1={12} y2={12} stroke="var(--quiet-fill)" strokeDasharray="2 3" />
      {end > label.length * CHARACTER_WIDTH && (
        <text x={2} y={9} fontSize={10.5} fill="var(--dim)">
          {label}
        </text>
      )}
    </g>
  );
}

// The mark of a single run. Its shape shows the state too, so it does not depend on colour alone.
function Point({ mark }: { mark: Mark }) {
  const common = { x: mark.x, width: mark.width, rx: 1 };
  switch (mark.state) {
    case "failed":
      return <rect {...common} y={2} height={20} fill="var(--bad-fill)" />;
    case "succeeded":
      return <rect {...common} y={6} height={12} fill="var(--good-fill)" />;
    case "late": {
      // A line leads from the time at which it was due to a diamond at its start.
      const end = Math.max(mark.x, mark.startedX ?? 0) - 3;
      const outline = `M${mark.x} 8v8M${mark.x} 12H${end}M${end} 12l4 -4l4 4l-4 4z`;
      return (
        <path d={outline} fill="var(--warn-fill)" stroke="var(--warn-fill)" strokeWidth={1.5} />
      );
    }
    case "live":
      return <rect {...common} y={4} height={16} fill="var(--busy-fill)" />;
    case "skipped":
      return <rect {...common} y={6.5} height={11} fill="none" stroke="var(--warn-fill)" />;
    case "ahead":
      return <circle cx={mark.x + 1.5} cy={12} r={2} fill="none" stroke="var(--quiet)" />;
    default:
      return <rect {...common} y={8.5} height={7} fill="none" stroke="var(--quiet-fill)" />;
  }
}

/** The mark of runs that are too close to draw separately, with their count if it fits. */
function Band({ mark }: { mark: Mark }) {
  const { x, width, state, failing, good } = mark;
  const text = `${mark.count.toLocaleString("en")}${mark.atLeast ? "+" : ""}`;
  const labelWidth = text.length * 6.2 + 10;
  const bad = failing ? Math.max(5, 20 * failing) : 0;
  return (
    <>
      {state === "ahead" ? (
        <rect
          x={x + 0.5}
          y={9.5}
          width={width}
          height={5}
          rx={2.5}
          fill="none"
          stroke="var(--quiet)"
        />
      ) : (
        <rect
          x={x}
          y={6}
          width={width}
          height={12}
          rx={1}
          fill={good > 0 ? "var(--good-fill)" : state === "live" ? "var(--busy-fill)" : "none"}
          stroke={OUTLINES[state]}
        />
      )}
      {bad > 0 && <rect x={x} y={2} width={width} height={bad} rx={1} fill="var(--bad-fill)" />}
      {width > labelWidth + 24 && (
        <>
          <rect
            x={x + (width - labelWidth) / 2}
            y={4}
            width={labelWidth}
            height={16}
            rx={3}
            fill="var(--panel)"
          />
          <text
            x={x + width / 2}
            y={15.5}
            textAnchor="middle"
            fontSize={10.5}
            fill="var(--dim)"
            className="num"
          >
            {text}
          </text>
        </>
      )}
    </>
  );
}

const OUTLINES: Record<string, string> = {
  late: "var(--warn-fill)",
  skipped: "var(--warn-fill)",
  cancelled: "var(--quiet-fill)",
  unknown: "var(--quiet-fill)",
};
