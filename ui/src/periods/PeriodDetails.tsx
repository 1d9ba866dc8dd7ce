import { Link } from "react-router";
import type { GridCellOut, GridRowOut, JobPeriodOut } from "../api/schema";
import { StateMark } from "../components/State";
import { RelTime } from "../components/Time";
import { triggerLabel } from "../lib/labels";
import { pagePath } from "../lib/paths";
import { formatParams } from "../lib/runs";
import { count } from "../lib/text";
import { WorkButton } from "../work/WorkButton";
import { PeriodBadge } from "./PeriodBadge";
import {
  canMark,
  canRunPeriod,
  describePeriod,
  formatPeriod,
  needsAttention,
  shownStatus,
} from "./states";

/** The selected cell of the grid: its state, the reason, and links to its runs. */
export function PeriodDetails({
  row,
  cell,
  zone,
}: {
  row: GridRowOut;
  cell: GridCellOut | null;
  zone: string;
}) {
  const name = (
    <Link className="name wrap" to={pagePath(row)}>
      {row.name}
    </Link>
  );
  return (
    <section className="period-details" aria-label="Selected period">
      {cell ? (
        <>
          <div className="grow">
            <div className="period-title">
              <PeriodBadge status={shownStatus(cell)} />
              {name}
              <span className="num">
                {formatPeriod(cell.fire_time, zone)} {zone}
              </span>
              {cell.nominal_time !== cell.fire_time && (
                <span className="dim">moved from {formatPeriod(cell.nominal_time, zone)}</span>
              )}
              {cell.params && <span className="dim wrap">{formatParams(cell)}</span>}
            </div>
            <div className="wrap">
              {describePeriod(cell)}
              {cell.mark && (
                <span className="dim">
                  {" "}
                  (<RelTime at={cell.mark.at} />)
                </span>
              )}
              {cell.count > 1 && (
                <span className="dim">
                  {" "}
                  Of the {count(cell.count, "period")} in this cell, it most needs attention.
                </span>
              )}
            </div>
            <Runs period={cell} />
          </div>
          <Actions row={row} period={cell} zone={zone} />
        </>
      ) : (
        <div className="dim">{name} has no period in this column.</div>
      )}
    </section>
  );
}

function Runs({ period }: { period: JobPeriodOut }) {
  if (period.executions.length === 0) return null;
  return (
    <ul className="period-runs" aria-label="Runs">
      {period.executions.map((run) => (
        <li key={run.id}>
          <StateMark state={run.state} />
          <Link className="link" to={`/executions/${run.id}`}>
            {triggerLabel(run)}
            {run.finished_at && (
              <>
                , ended <RelTime at={run.finished_at} />
              </>
            )}
          </Link>
          {run.finished_at && run.reason && <span className="dim">{run.reason_label}</span>}
        </li>
      ))}
    </ul>
  );
}

function Actions({ row, period, zone }: { row: GridRowOut; period: JobPeriodOut; zone: string }) {
  const isJob = row.kind === "job";
  const picked = { job_id: row.id, job_name: row.name, timezone: zone, period };
  return (
    <div className="work-actions">
      {isJob && needsAttention(period) && (
        <WorkButton action="repair" of="this period" jobs={[row]} picked={picked} />
      )}
      {isJob && canRunPeriod(period) && (
        <WorkButton action="run" of="this period" job={row} time={period.fire_time} />
      )}
      {canMark(period) && (
        <WorkButton action="mark" of="this period" subjects={[row]} periods={[period.id]} />
      )}
    </div>
  );
}
