import { Button } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { Link } from "react-router";
import { backfillsQuery, cancelBackfill } from "../api/backfills";
import { messageOf } from "../api/problem";
import type { BackfillOut } from "../api/schema";
import { useSession } from "../api/session";
import { askForNote } from "../components/askForNote";
import { Guarded } from "../components/Guarded";
import { Panel } from "../components/Panel";
import { StateBadge } from "../components/State";
import { RelTime } from "../components/Time";
import { serverTime } from "../lib/clock";
import { count } from "../lib/text";
import { DAY, toWallTime } from "../lib/time";
import "./backfill.css";

const MAX_FAILURES_SHOWN = 5;

/** A scheduled time in the job's zone, with seconds only if it has any. */
export function formatPeriod(instant: string, zone: string): string {
  return toWallTime(Date.parse(instant), zone)
    .replace("T", " ")
    .replace(/(:\d\d):00$/, "$1");
}

const isOpen = (one: BackfillOut) =>
  one.state === "running" || (one.failures.length > 0 && !one.dismissed);

/** The progress of a job's backfill, while it runs or has failures, and for a day after its end. */
export function JobBackfill({ jobId }: { jobId: string }) {
  const items = useQuery(backfillsQuery(jobId)).data?.items ?? [];
  const backfill =
    items.find(isOpen) ??
    items.find((one) => serverTime.now() - Date.parse(one.finished_at ?? "") < DAY);
  if (!backfill) return null;
  const { total, succeeded, failed, failures, next_period: next, timezone } = backfill;
  const running = backfill.state === "running";
  const period = (instant: string) => formatPeriod(instant, timezone);
  return (
    <div style={{ marginBottom: 14 }}>
      <Panel title="Backfill" aside={isOpen(backfill) && <CancelButton backfill={backfill} />}>
        <div className="grid" style={{ gap: 8 }}>
          <div className="backfill-status">
            <StateBadge state={running ? "claimed" : backfill.state} />
            <strong>
              {succeeded.toLocaleString("en")} of {count(total, "period")} succeeded
              {failed > 0 && `, ${failed} failed`}
              {backfill.blocked > 0 && `, ${backfill.blocked} blocked by a parent`}
            </strong>
            {next && backfill.execution_id && (
              <Link className="link" to={`/executions/${backfill.execution_id}`}>
                Now at {period(next)}
              </Link>
            )}
            {backfill.waiting_for && <span>Waiting for {backfill.waiting_for}</span>}
            {next && !running && <span>Stopped at {period(next)}</span>}
          </div>
          {total > 0 && (
            <div className="backfill-bar" aria-hidden="true">
              <div className="tone-good" style={{ width: `${(100 * succeeded) / total}%` }} />
              <div className="tone-bad" style={{ width: `${(100 * failed) / total}%` }} />
            </div>
          )}
          {failures.length > 0 && (
            <ul className="backfill-failures" aria-label="Failed periods">
              {failures.slice(0, MAX_FAILURES_SHOWN).map((one) => (
                <li key={one.fire_time} className="wrap">
                  <Link className="link num" to={`/executions/${one.execution_id}`}>
                    {period(one.fire_time)}
                  </Link>{" "}
                  <span style={{ display: "inline-block" }}>{one.error}</span>
                </li>
              ))}
              {failures.length > MAX_FAILURES_SHOWN && (
                <li className="dim">and {failures.length - MAX_FAILURES_SHOWN} more</li>
              )}
            </ul>
          )}
          <div className="dim small wrap">
            {period(backfill.first)} to {period(backfill.last)}, {timezone}. Started{" "}
            <RelTime at={backfill.created_at} /> by {backfill.created_by}.
          </div>
        </div>
      </Panel>
    </div>
  );
}

function CancelButton({ backfill }: { backfill: BackfillOut }) {
  const { refusal } = useSession();
  const client = useQueryClient();
  const cancel = useMutation({
    mutationFn: (note: string | null) => cancelBackfill(backfill.job_id, note),
    onError: (error) =>
      notifications.show({ color: "red", title: "Could not cancel", message: messageOf(error) }),
    onSettled: () =>
      client.invalidateQueries({ queryKey: backfillsQuery(backfill.job_id).queryKey }),
  });
  const running = backfill.state === "running";
  const label = running ? "Cancel backfill" : "Give up failed periods";
  const confirm = () =>
    askForNote({
      title: label,
      text: running
        ? "The current run is cancelled, and no further one starts."
        : "They are not run again, and their incident closes.",
      labels: { confirm: label, cancel: "Back" },
      danger: true,
      onConfirm: (note) => cancel.mutate(note),
    });
  return (
    <Guarded reason={refusal("cancel")}>
      {(disabled) => (
        <Button variant="default" disabled={disabled} loading={cancel.isPending} onClick={confirm}>
          {label}
        </Button>
      )}
    </Guarded>
  );
}
