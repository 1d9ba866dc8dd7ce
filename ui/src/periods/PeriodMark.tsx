import { PERIOD_LABELS, type ShownState } from "./states";
import "./periods.css";

/** A period's state as a small tile. Each state has its own symbol, so colour is not needed. */
export function PeriodMark({ state }: { state: ShownState }) {
  return (
    <span
      className="period-mark"
      data-period={state}
      role="img"
      aria-label={PERIOD_LABELS[state]}
    />
  );
}

/** A period's state as a tile and a label. */
export function PeriodBadge({ state }: { state: ShownState }) {
  return (
    <span className="state">
      <span className="period-mark" data-period={state} />
      {PERIOD_LABELS[state]}
    </span>
  );
}
