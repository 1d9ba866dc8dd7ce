import { type PeriodStatus, STATUSES } from "./states";
import "./periods.css";

/** A period's status as a tile and a label. Each has its own symbol, so colour is not needed. */
export function PeriodBadge({ status }: { status: PeriodStatus }) {
  return (
    <span className="state">
      <span className="period-mark" data-period={status} />
      {STATUSES[status]}
    </span>
  );
}
