import { Button } from "@mantine/core";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { Link } from "react-router";
import {
  backfillsQuery,
  cancelBackfill,
  isRunning,
  overallState,
  resumeBackfill,
} from "../api/backfills";
import type { BackfillOut, BackfillState, GridOut } from "../api/schema";
import { useSession } from "../api/session";
import { askForNote } from "../components/askForNote";
import { Guarded } from "../components/Guarded";
import { Panel } from "../components/Panel";
import { RelTime } from "../components/Time";
import { showFailure } from "../components/Toasts";
import { serverTime } from "../lib/clock";
import { jobPath } from "../lib/paths";
import { count } from "../lib/text";
import { DAY } from "../lib/time";
import { showsAllDone } from "../periods/grid";
import { listPeriods, periodGridQuery } from "../periods/queries";
import { formatPeriod } from "../periods/states";
import { MAX_ENTRIES, type Named } from "../work/requests";
import { WorkButton } from "../work/WorkButton";
import { BackfillBar, BackfillSummary, type Progress } from "./BackfillProgress";
import "./backfill.css";

const MAX_FAILURES_SHOWN = 5;
const MAX_CHILDREN_SHOWN = 5;

/** Why the state that is shown differs from that of the job's own periods. */
const CHILD_NOTES: Partial<Record<BackfillState, string>> = {
  running: "Later jobs have not finished.",
  failed: "A later job did not succeed.",
  cancelled: "It was cancelled for a later job.",
};

/** Causes first: jobs that failed themselves, then those that they blocked. */
const failedFirst = (a: Progress, b: Progress) =>
  Number(b.failed > 0) - Number(a.failed > 0) || Number(b.blocked > 0) - Number(a.blocked > 0);

const isOpen = (backfill: BackfillOut) =>
  backfill.state === "running" || (backfill.failures.length > 0 && !backfill.dismissed);

/** A later repair may take only the children, and then leaves no newer backfill on this job. */
function isRepairedSince(backfill: BackfillOut, grid: GridOut): boolean {
  if (backfill.state !== "succeeded" || overallState(backfill) !== "failed") return false;
  const failed = backfill.children.filter((child) => child.state === "failed");
  return showsAllDone(
    grid,
    failed.map((child) => child.job_id),
    backfill,
  );
}

/** A job's backfill or repair, while it runs or has failures, and for a day after its end. */
export function JobBackfill({ job }: { job: Named }) {
  const items = useQuery(backfillsQuery(job.id)).data?.items ?? [];
  const backfill =
    items.find(isRunning) ??
    items.find(isOpen) ??
    items.find((ended) => serverTime.now() - Date.parse(ended.finished_at ?? "") < DAY);
  const grid = useQuery({ ...periodGridQuery(job.id), enabled: backfill !== undefined }).data;
  if (!backfill || (grid && isRepairedSince(backfill, grid))) return null;
  const { failures, children, next_period: next, timezone } = backfill;
  const running = backfill.state === "running";
  const period = (instant: string) => formatPeriod(instant, timezone);
  const overall = overallState(backfill);
  return (
    <Panel
      title={backfill.repair ? "Repair" : "Backfill of past dates"}
      aside={
        running ? (
          <div className="actions">
            {backfill.restored && <ChangeButton backfill={backfill} change="resume" />}
            <ChangeButton backfill={backfill} change="cancel" />
          </div>
        ) : (
          isOpen(backfill) && <GiveUp job={job} backfill={backfill} />
        )
      }
    >
      <div className="grid" style={{ gap: 8 }}>
        <div className="backfill-status">
          <BackfillSummary
            progress={{ ...backfill, state: overall }}
            note={overall === backfill.state ? undefined : CHILD_NOTES[overall]}
          />
          {next && backfill.execution_id && (
            <Link className="link" to={`/executions/${backfill.execution_id}`}>
              Now at {period(next)}
            </Link>
          )}
          {backfill.waiting_for && <span>Waiting for {backfill.waiting_for}</span>}
          {next && !running && <span>Stopped at {period(next)}</span>}
        </div>
        <BackfillBar parts={[backfill, ...children]} />
        {failures.length > 0 && (
          <ul className="backfill-failures" aria-label="Failed runs">
            {failures.slice(0, MAX_FAILURES_SHOWN).map((failure) => (
              <li key={failure.fire_time} className="wrap">
                <Link className="link num" to={`/executions/${failure.execution_id}`}>
                  {period(failure.fire_time)}
                </Link>{" "}
                <span style={{ display: "inline-block" }}>{failure.error}</span>
              </li>
            ))}
            {failures.length > MAX_FAILURES_SHOWN && (
              <li className="dim">and {failures.length - MAX_FAILURES_SHOWN} more</li>
            )}
          </ul>
        )}
        {children.length > 0 && (
          <ul className="backfill-children" aria-label="Children's backfills">
            {children
              .toSorted(failedFirst)
              .slice(0, MAX_CHILDREN_SHOWN)
              .map((child) => (
                <li key={child.job_id}>
                  <Link className="link wrap" to={jobPath({ id: child.job_id })}>
                    {child.job_name}
                  </Link>
                  <BackfillSummary progress={child} />
                </li>
              ))}
            {children.length > MAX_CHILDREN_SHOWN && (
              <li className="dim">and {count(children.length - MAX_CHILDREN_SHOWN, "more job")}</li>
            )}
          </ul>
        )}
        <div className="dim small wrap">
          {period(backfill.first)}
          {backfill.last !== backfill.first && ` to ${period(backfill.last)}`}, {timezone}. Started{" "}
          <RelTime at={backfill.created_at} /> by {backfill.created_by}.
        </div>
      </div>
    </Panel>
  );
}

/** Marks the failed periods as skipped. */
function GiveUp({ job, backfill }: { job: Named; backfill: BackfillOut }) {
  const findFailed = async () => {
    const failed = new Set(backfill.failures.map((failure) => failure.execution_id));
    const range = { from: backfill.first, to: backfill.last, limit: MAX_ENTRIES };
    const open = await listPeriods(job, { ...range, state: ["open", "uncertain"] });
    return open
      .filter(({ period }) => period.executions.some((run) => failed.has(run.id)))
      .map(({ period }) => period.id);
  };
  return (
    <WorkButton
      action="mark"
      label="Give up…"
      subjects={[{ ...job, kind: "job" }]}
      periods={findFailed}
      status="skipped"
    />
  );
}

const CHANGES = {
  cancel: {
    verb: "Cancel",
    action: "cancel",
    send: cancelBackfill,
    text: "The current run is cancelled, and no further one starts.",
  },
  resume: {
    verb: "Resume",
    action: "retry",
    send: resumeBackfill,
    text: "Tocsin was restored from a backup. Periods that ran after the backup will run again.",
  },
} as const;

function ChangeButton({
  backfill,
  change,
}: {
  backfill: BackfillOut;
  change: keyof typeof CHANGES;
}) {
  const { verb, action, send, text } = CHANGES[change];
  const { refusal } = useSession();
  const client = useQueryClient();
  const request = useMutation({
    mutationFn: (note: string | null) => send(backfill.job_id, note),
    onError: (error) => showFailure(`Could not ${change}`, error),
    onSettled: () =>
      client.invalidateQueries({ queryKey: backfillsQuery(backfill.job_id).queryKey }),
  });
  const label = `${verb} ${backfill.repair ? "repair" : "backfill"}`;
  const confirm = () =>
    askForNote({
      title: label,
      text,
      labels: { confirm: label, cancel: "Back" },
      danger: true,
      onConfirm: (note) => request.mutate(note),
    });
  return (
    <Guarded reason={refusal(action, { allTags: change === "resume" })}>
      {(disabled) => (
        <Button variant="default" disabled={disabled} loading={request.isPending} onClick={confirm}>
          {label}
        </Button>
      )}
    </Guarded>
  );
}
