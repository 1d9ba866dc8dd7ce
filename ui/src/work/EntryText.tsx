import type { UndoneOut } from "../api/schema";
import { formatParams } from "../lib/runs";
import { count } from "../lib/text";
import { PeriodBadge } from "../periods/PeriodBadge";
import { describePeriod, formatPeriod, formatPeriodOf, shownStatus } from "../periods/states";
import "./work.css";

/** A period's time, status and reason, or those of the times that a pause has left owed. */
export function EntryText({
  entry: { period, timezone, range, held },
  brief = false,
}: {
  entry: UndoneOut;
  /** Whether to leave out the reason, because the page gives it already. */
  brief?: boolean;
}) {
  const isNext = period.reason === "expected";
  return (
    <span className="work-entry">
      <span className="num">
        {range && `${formatPeriod(range.first, period.former_timezone ?? timezone)} to `}
        {formatPeriodOf(period, timezone)}
      </span>{" "}
      {!isNext && <PeriodBadge status={shownStatus(period)} />}{" "}
      <span className="dim wrap">
        {period.trigger_id && "Started on demand. "}
        {range
          ? `The job was paused for ${count(range.count, "run")}. No call was made.`
          : !brief && describePeriod(period)}{" "}
        {held && "It runs after the pause. "}
        {formatParams(period)}
      </span>
    </span>
  );
}
