import { Link } from "react-router";
import type { ReportHeadOut, ReportRowOut } from "../api/schema";
import { BAND_ICONS } from "../components/Bands";
import { type Column, describeEvent, describeWhy, formatCount } from "../lib/periodReport";
import { useZone } from "../lib/prefs";
import { count } from "../lib/text";
import { WorkButton } from "../work/WorkButton";

export const COLUMN_WIDTH = 62;
const MAX_EVENTS = 8;

/** The outages and pauses in the range, newest first, and whether the counts are complete. */
export function Events({ report, now }: { report: ReportHeadOut; now: number }) {
  const zone = useZone();
  const { events, at_least: isPartial } = report;
  if (events.length === 0 && !isPartial) return null;
  return (
    <ul className="report-events" aria-label="Outages and pauses">
      {events
        .toReversed()
        .slice(0, MAX_EVENTS)
        .map((event) => (
          <li key={`${event.kind}${event.since}${event.note}`} data-band={event.kind}>
            {BAND_ICONS[event.kind === "pause" ? "pause" : "outage"]}
            {describeEvent(event, zone, now)}
          </li>
        ))}
      {events.length > MAX_EVENTS && <li>and {events.length - MAX_EVENTS} earlier</li>}
      {isPartial && <li>There was too much to read, so some counts are lower bounds.</li>}
    </ul>
  );
}

export function Headings({ columns }: { columns: readonly Column[] }) {
  return (
    <div className="lane-counts dim" aria-hidden="true">
      {columns.map(({ heading }) => (
        <span key={heading}>{heading}</span>
      ))}
    </div>
  );
}

/** A lane's counts: under the headings, or on a phone as a line of those that are not 0. */
export function Counts({ row, columns }: { row: ReportRowOut; columns: readonly Column[] }) {
  return (
    <div className="lane-counts num">
      {columns.map((column) => (
        <span key={column.key} className={row[column.key] ? column.tone : "none"}>
          {formatCount(row, column)}
          <span className="unit"> {column.heading.toLowerCase()}</span>
        </span>
      ))}
    </div>
  );
}

/** Why a lane is not clean, with the way to repair its listed work. */
export function Why({ row, now }: { row: ReportRowOut; now: number }) {
  const text = describeWhy(row, useZone(), now);
  if (!text) return null;
  return (
    <div className="lane-why">
      <span className="dim">{text}</span>
      {row.listed > 0 &&
        (row.id ? (
          <WorkButton action="repair" jobs={[{ id: row.id, name: row.name }]} of={row.name} small />
        ) : (
          <Link className="link" to="/undone">
            {count(row.listed, "undone run")}
          </Link>
        ))}
    </div>
  );
}
