import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { describeCondition } from "../alerts/format";
import { abbreviateList } from "../alerts/scope";
import { messageOf } from "../api/problem";
import { executionQuery } from "../api/queries";
import type { JobOut, UndoneOut, WarningOut } from "../api/schema";
import { lastError, NextAttempt } from "../components/NextAttempt";
import { RetryNow } from "../components/RetryNow";
import { useTicking } from "../components/Time";
import { ParentResults, WaitDeadline } from "../dependencies/ParentWait";
import { unmetNames } from "../dependencies/parents";
import { withoutAdvice } from "../lib/advice";
import { serverTime } from "../lib/clock";
import type { Tone } from "../lib/labels";
import { formatPhrase } from "../lib/phrase";
import { useZone } from "../lib/prefs";
import { capitalize, count } from "../lib/text";
import { CHECK_HELP } from "../periods/states";
import { RestartAdvice } from "../runners/RestartAdvice";
import { ProblemPanel } from "../subject/ProblemPanel";
import { WarningLines } from "../subject/Warnings";
import { EntryText } from "../work/EntryText";
import { WorkButton } from "../work/WorkButton";
import type { JobProblem } from "./useJobProblem";

interface Props {
  job: JobOut;
  problem: JobProblem;
}

/** A job's failure, wait, missing runner and undone work, in one panel. */
export function JobProblemPanel({
  job,
  problem,
  warnings,
}: Props & { warnings: readonly WarningOut[] }) {
  const zone = useZone();
  const { condition, entry, waiting, onlyWaits, retrying, undone } = problem;
  const runId = onlyWaits ? null : problem.run;
  const run = useQuery({ ...executionQuery(runId ?? ""), enabled: runId !== null }).data;
  const described = useTicking(() =>
    entry && condition === entry
      ? describeCondition(entry, zone, serverTime.now())
      : formatPhrase(condition?.phrase, zone, serverTime.now()),
  );
  const [tone, headline] = summarize(job, problem, described);
  // The entry of an incident may be about an earlier run, and only a failure is told by its run.
  const attempt = condition?.trouble === "failed" ? run?.latest_attempt : undefined;
  const error =
    (job.failing_since && (attempt?.cause ?? run?.error)) ||
    problem.error ||
    (retrying && lastError(retrying));
  const cause = error && capitalize(error) === headline ? null : error;
  const stored = entry?.output ? { text: entry.output, is_end: false } : null;
  const subject = { kind: "job", id: job.id, name: job.name } as const;
  return (
    <ProblemPanel
      tone={tone}
      headline={headline}
      cause={
        waiting && onlyWaits ? (
          <WaitDeadline execution={waiting} />
        ) : (
          error && (
            <>
              {cause}
              {attempt?.host && <span className="dim"> on {attempt.host}</span>}{" "}
              {runId && (
                <Link className="link nowrap" to={`/executions/${runId}`}>
                  View run
                </Link>
              )}
            </>
          )
        )
      }
      output={onlyWaits ? null : (run?.output_excerpt ?? stored)}
      incident={problem.incident}
      entry={entry}
      down={job.failing_since ? { id: job.id, since: job.failing_since } : undefined}
      remedy={
        problem.repairable && <WorkButton action="repair" jobs={[job]} of={job.name} primary />
      }
      otherActions={
        <>
          {retrying && <RetryNow run={retrying} />}
          {Boolean(undone?.total) && (
            <WorkButton action="mark" subjects={[subject]} of={`runs of ${job.name}`} />
          )}
        </>
      }
    >
      {retrying && (
        <div data-testid="next-attempt">
          {condition && `Another run has failed with ${lastError(retrying)}. `}
          Next is <NextAttempt run={retrying} />.
        </div>
      )}
      {job.warning && <div data-testid="job-warning">{withoutAdvice(job.warning)}</div>}
      <RestartAdvice message={job.warning} />
      {problem.order && <div>{capitalize(problem.order)}.</div>}
      {attempt?.warning && <div>{capitalize(attempt.warning)}</div>}
      {waiting && onlyWaits && (
        <section aria-label="Waiting run">
          <ParentResults execution={waiting} />
        </section>
      )}
      <Undone job={job} problem={problem} />
      <WarningLines warnings={warnings} besides={condition?.trouble} />
    </ProblemPanel>
  );
}

function summarize(job: JobOut, problem: JobProblem, condition: string): [Tone, string] {
  const { waiting, onlyWaits, repairable, undone, toRepair } = problem;
  if (waiting && onlyWaits)
    return [condition || repairable ? "warn" : "quiet", `Waiting for ${unmetNames(waiting)}`];
  if (condition)
    return [job.failing_since || job.health?.state === "down" ? "bad" : "warn", condition];
  if (problem.retrying) return ["warn", `Attempt ${problem.retrying.attempt_count} failed`];
  if (job.warning) return ["warn", "Check the runner"];
  if (problem.order) return ["warn", "Check the order of its parents"];
  if (problem.undoneError) return ["warn", "Work may be undone"];
  const isOwn =
    undone?.total || undone?.expired || toRepair.some(({ job_id }) => job_id === job.id);
  return ["warn", isOwn ? "Work is undone" : "Later jobs have undone work"];
}

/** The first runs that need a repair or a decision, and the number of the others. */
function Undone({ job, problem: { undone, undoneError, toRepair, run, waiting } }: Props) {
  const own = toRepair.filter(({ job_id }) => job_id === job.id);
  const later = toRepair.filter(({ job_id }) => job_id !== job.id);
  // As on the overview, a run that only waits does not count as undone.
  const held = later.filter(({ period }) => period.status === "in_progress");
  const lost = later.filter((entry) => !held.includes(entry));
  const namesOf = (runs: typeof later) =>
    abbreviateList([...new Set(runs.map(({ job_name }) => job_name))]);
  // A poll's latest run is not listed, but it can be repaired too.
  const unlisted = own.filter(({ period }) =>
    period.executions.every(({ id }) => id !== run && id !== waiting?.id),
  );
  const entries: readonly UndoneOut[] = undone?.total ? undone.items : unlisted.slice(0, 1);
  const more =
    (undone?.total ?? 0) - entries.reduce((sum, { range }) => sum + (range?.count ?? 1), 0);
  if (undoneError) return <div>Could not list undone work: {messageOf(undoneError)}</div>;
  if (entries.length + later.length === 0 && !undone?.expired) return null;
  const notes = [
    more > 0 && `${count(more, "more run is", "more runs are")} undone.`,
    lost.length > 0 && `Also undone: ${count(lost.length, "run")} of ${namesOf(lost)}.`,
    held.length > 0 && `Waiting for it: ${namesOf(held)}.`,
    entries.some(({ period }) => period.status === "check") && CHECK_HELP,
    undone?.expired &&
      `${count(undone.expired, "older run")} left the list without being done or marked; dismiss that under “Undone work” on the overview.`,
  ].filter(Boolean);
  return (
    <section className="problem-undone" aria-label="Undone work">
      {entries.map((entry) => (
        <EntryText key={entry.period.id} entry={entry} brief={isExplainedBy(entry, run)} />
      ))}
      {notes.length > 0 && <div className="dim">{notes.join(" ")}</div>}
    </section>
  );
}

/** Whether an entry's description would only repeat the error of the run that the panel shows. */
function isExplainedBy({ period }: UndoneOut, run: string | null): boolean {
  const hasFailed = period.status === "not_done" && period.reason === "failed";
  return hasFailed && !period.extra && period.executions[0]?.id === run;
}
