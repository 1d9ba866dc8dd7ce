import { formatParams } from "../lib/runs";
import { PeriodBadge } from "../periods/PeriodBadge";
import { describePeriod, formatPeriod } from "../periods/states";
import type { Entry } from "./entries";
import "./work.css";

/** A period's time, status and reason. */
export function EntryText({ entry: { period, timezone } }: { entry: Entry }) {
  const isNext = period.reason === "expected";
  return (
    <span className="work-entry">
      <span className="num">{formatPeriod(period.fire_time, timezone)}</span>{" "}
      {!isNext && <PeriodBadge status={period.status} />}{" "}
      <span className="dim wrap">
        {period.trigger_id && "Started on demand. "}
        {describePeriod(period)} {formatParams(period)}
      </span>
    </span>
  );
}
