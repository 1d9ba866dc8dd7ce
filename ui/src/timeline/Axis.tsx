import { Skeleton } from "@mantine/core";
import { type ReactNode, useMemo } from "react";
import type { BandOut, TimelineOut } from "../api/schema";
import { linear } from "../charts/scale";
import { timeTicks } from "../charts/TimeBars";
import { useWidth } from "../charts/useWidth";
import { columnsOf } from "../lib/periodReport";
import { useZone } from "../lib/prefs";
import { formatDuration } from "../lib/time";
import type { Lane, View } from "../lib/timeline";
import { bandExtent, HATCHED, Hatching } from "./bands";
import { Density, STRIP_HEIGHT } from "./Density";
import { LaneRow } from "./LaneRow";
import { COLUMN_WIDTH, Headings } from "./Report";

/** A density chart of all jobs, then the `search` element and a lane per job and monitor. */
export function Axis({
  data,
  lanes,
  bands,
  search,
  emptyText,
  view,
  now,
  onSelect,
}: {
  data: TimelineOut | undefined;
  lanes: readonly Lane[] | undefined;
  bands: readonly BandOut[];
  search: ReactNode;
  /** Shown if there are no lanes. */
  emptyText: string;
  view: View;
  now: number;
  onSelect: (from: number, to: number) => void;
}) {
  const [ref, containerWidth] = useWidth<HTMLDivElement>(900);
  const zone = useZone();
  const columns = columnsOf(lanes?.map((lane) => lane.report) ?? []);
  const phone = containerWidth < 560 + columns.length * COLUMN_WIDTH;
  // On a phone, each name is placed above its lane, because there is no room beside it.
  const left = phone ? 12 : Math.round(Math.min(320, Math.max(190, containerWidth * 0.22)));
  const top = phone ? 22 : 0;
  const head = top + STRIP_HEIGHT + 24;
  const width = Math.max(
    60,
    containerWidth - left - 14 - (phone ? 0 : columns.length * COLUMN_WIDTH),
  );
  const x = useMemo(
    () => linear([view.since, view.until], [0, width]),
    [view.since, view.until, width],
  );
  const ticks = timeTicks(view.since, view.until, width, zone);

  return (
    <div ref={ref} className="lanes">
      <div
        className={`lane${phone ? " stacked" : ""}`}
        style={{
          gridTemplateColumns: phone ? undefined : `${left}px 1fr`,
          height: head,
          border: 0,
        }}
      >
        <div className="lane-name dim" style={{ alignSelf: "start", paddingTop: phone ? 4 : 10 }}>
          Runs of jobs <div className="per">per {formatDuration(view.step)}</div>
        </div>
        {data ? (
          <Density data={data} view={view} width={width} x={x} onSelect={onSelect} />
        ) : (
          <Skeleton height={STRIP_HEIGHT - 10} width={width} />
        )}
      </div>
      <div className="lane-search">
        {search}
        {!phone && <Headings columns={columns} />}
      </div>
      {lanes?.length === 0 && <div className="blank lane-end">{emptyText}</div>}
      {lanes?.map((lane) => (
        <LaneRow
          key={lane.id}
          lane={lane}
          pauses={bands.filter((band) => band.job_id === lane.id)}
          columns={columns}
          left={left}
          stacked={phone}
          width={width}
          x={x}
          now={now}
        />
      ))}
      <svg
        aria-hidden="true"
        style={{ position: "absolute", left, top: 0, pointerEvents: "none", overflow: "hidden" }}
        width={width}
        height="100%"
      >
        <Hatching />
        {bands
          .filter((band) => band.kind === "outage")
          .map((band) => (
            <rect
              key={band.since}
              {...bandExtent(band, x, width)}
              y={top + 4}
              height="100%"
              {...HATCHED}
            />
          ))}
        {ticks.map((tick) => (
          <line
            key={tick}
            x1={x(tick)}
            x2={x(tick)}
            y1={head - 2}
            y2="100%"
            stroke="var(--line)"
            strokeDasharray="2 3"
          />
        ))}
        {now >= view.since && now <= view.until && (
          <>
            <line
              x1={x(now)}
              x2={x(now)}
              y1={top + 4}
              y2="100%"
              stroke="var(--busy)"
              strokeWidth={1.5}
            />
            <rect x={x(now) - 15} y={top + 2} width={30} height={14} rx={3} fill="var(--busy)" />
            <text
              x={x(now)}
              y={top + 12.5}
              textAnchor="middle"
              fontSize={10}
              fontWeight={600}
              fill="var(--panel)"
            >
              now
            </text>
          </>
        )}
      </svg>
    </div>
  );
}
