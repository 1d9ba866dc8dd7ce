import type { UndoneOut } from "../api/schema";
import { formatParams } from "../lib/runs";
import { count } from "../lib/text";
import { PeriodBadge } from "../periods/PeriodBadge";
import { describePeriod, formatPeriod } from "../periods/states";
import "./work.css";

/** A period's time, status and reason, or those of the times that a pause has left owed. */
export function EntryText({ entry: { period, timezone, range } }: { entry: UndoneOut }) {
  const isNext = period.reason === "expected";
  return (
    <span className="work-entry">
      <span className="num">
        {range && `${formatPeriod(range.first, timezone)} to `}
        {formatPeriod(period.fire_time, timezone)}
      </span>{" "}
      {!isNext && <PeriodBadge status={period.status} />}{" "}
      <span className="dim wrap">
        {period.trigger_id && "Started on demand. "}
        {range
          ? `The job was paused, and owes ${count(range.count, "run")}.`
          : describePeriod(period)}{" "}
        {formatParams(period)}
      </span>
    </span>
  );
}
