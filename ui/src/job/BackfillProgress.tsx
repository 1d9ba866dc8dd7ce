import { IconHourglass } from "@tabler/icons-react";
import type { BackfillOut } from "../api/schema";
import { StateBadge } from "../components/State";
import { count } from "../lib/text";
import "./backfill.css";

export type Progress = Pick<
  BackfillOut,
  "state" | "total" | "succeeded" | "failed" | "blocked" | "uncertain"
>;

/** The state and the counts of one job's backfill. */
export function BackfillSummary({
  progress,
  note,
}: {
  progress: Progress;
  note?: string | undefined;
}) {
  const { state, total, succeeded, failed, blocked, uncertain } = progress;
  return (
    <>
      {state === "failed" && failed === 0 && blocked + uncertain > 0 ? (
        <span className="state tone-warn">
          <IconHourglass size={14} stroke={2.25} aria-hidden="true" />
          {blocked > 0 ? "Waiting" : "Incomplete"}
        </span>
      ) : (
        <StateBadge state={state === "running" ? "claimed" : state} />
      )}
      <span>
        {note && `${note} This job: `}
        {total === 0
          ? uncertain > 0
            ? "Nothing ran"
            : "No further run needed"
          : `${succeeded.toLocaleString("en")} of ${count(total, "run")} succeeded`}
        {failed > 0 && `, ${failed} failed`}
        {blocked > 0 && `, ${blocked} waiting for a parent`}
        {uncertain > 0 && `, ${uncertain} left out for you to check`}
      </span>
    </>
  );
}

/** One bar for the periods of several backfills. */
export function BackfillBar({ parts }: { parts: readonly Progress[] }) {
  const sum = (field: Exclude<keyof Progress, "state">) =>
    parts.reduce((periods, part) => periods + part[field], 0);
  const total = sum("total");
  if (total === 0) return null;
  const share = (periods: number) => ({ width: `${(100 * periods) / total}%` });
  return (
    <div className="backfill-bar" aria-hidden="true">
      <div className="tone-good" style={share(sum("succeeded"))} />
      <div className="tone-bad" style={share(sum("failed"))} />
      <div className="tone-warn" style={share(sum("blocked"))} />
    </div>
  );
}
