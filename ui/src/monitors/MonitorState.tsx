import { useQuery } from "@tanstack/react-query";
import { describeCondition } from "../alerts/format";
import type { MonitorOut } from "../api/schema";
import { ClockTime, RelTime, useTicking } from "../components/Time";
import { serverTime } from "../lib/clock";
import { useZone } from "../lib/prefs";
import { capitalize } from "../lib/text";
import { formatDuration } from "../lib/time";
import { ProblemPanel } from "../subject/ProblemPanel";
import { Fact } from "../subject/SubjectHeader";
import { useOpenIncident } from "../subject/useOpenIncident";
import { WarningLines, WarningPanel } from "../subject/Warnings";
import { AcceptUnproven } from "./AcceptUnproven";
import { describeHealth } from "./labels";
import { monitorMutations, outputQuery } from "./queries";
import type { MonitorRun } from "./runs";

/** The characters of output that the panel shows. The list of runs has all of it. */
const OUTPUT_SHOWN = 4_000;

/** A monitor's health in words, and whether it or an open incident needs the panel. */
function useCondition(monitor: MonitorOut) {
  const zone = useZone();
  const { incident, entry } = useOpenIncident(monitor.id);
  const waiver =
    monitor.reason === "status_1"
      ? ("accept_status_1" as const)
      : monitor.reason === "unproven" && ("accept_unproven" as const);
  const isUnhealthy = ["down", "late", "unknown"].includes(monitor.health);
  const text = useTicking(() =>
    entry && monitor.health === "up"
      ? describeCondition(entry, zone, serverTime.now())
      : describeHealth(monitor, zone, serverTime.now()),
  );
  const hasFailedInPause = monitor.health === "paused" && monitor.condition?.summary;
  const isProblem = Boolean(isUnhealthy || hasFailedInPause || entry || waiver);
  return { text, incident, entry, waiver, isProblem };
}

/** The times in the header of a monitor's page. */
export function MonitorFacts({ monitor }: { monitor: MonitorOut }) {
  const { text, isProblem } = useCondition(monitor);
  const { runs, last_report_at, due_at, deadline_at } = monitor;
  const overdue = due_at !== null && Date.parse(due_at) < serverTime.now();
  return (
    <>
      {!isProblem && (
        <span data-testid="condition" aria-live="polite">
          {text}
        </span>
      )}
      {runs[0] && (
        <Fact label={runs.length > 1 ? `${runs.length} active runs for` : "Running for"}>
          <Elapsed since={runs[0].started_at} />
        </Fact>
      )}
      {last_report_at && (
        <Fact label="Last report">
          <RelTime at={last_report_at} />
        </Fact>
      )}
      {due_at && (
        <Fact label={overdue ? "Was due" : "Next due"}>
          <RelTime at={due_at} />
          {deadline_at && (
            <>
              , deadline <ClockTime at={deadline_at} />
            </>
          )}
        </Fact>
      )}
      {monitor.accept_unproven && (
        <span className="dim">Only starts are checked. A reported failure still alerts.</span>
      )}
    </>
  );
}

/** What is wrong with a monitor, with the output of its failed run. Nothing if it is healthy. */
export function MonitorProblem({
  monitor,
  runs,
}: {
  monitor: MonitorOut;
  runs: readonly MonitorRun[];
}) {
  const { text, incident, entry, waiver, isProblem } = useCondition(monitor);
  const isDown = monitor.health === "down";
  const failed = isDown && monitor.reason === "failed" ? runs.find(hasFailed) : undefined;
  const report = failed?.outputs.at(-1)?.id;
  const body = useQuery({
    ...outputQuery(monitor.id, report ?? ""),
    enabled: Boolean(report),
  }).data;
  const warnings = monitor.condition?.warnings ?? [];
  if (!isProblem) return <WarningPanel warnings={warnings} />;
  const why = monitor.condition?.no_result_detail;
  const cause = monitor.condition?.error || entry?.error;
  const output = body?.slice(-OUTPUT_SHOWN) ?? entry?.output;
  return (
    <ProblemPanel
      tone={isDown ? "bad" : "warn"}
      headline={text}
      cause={cause}
      output={output && !cause?.includes(output.trim()) ? { text: output, is_end: true } : null}
      incident={incident}
      entry={entry}
      down={isDown ? monitor : undefined}
      otherActions={
        waiver && (
          <AcceptUnproven
            setting={waiver}
            accept={() => monitorMutations.accept(monitor.id, waiver).then(() => 1)}
          />
        )
      }
    >
      {why && <div>Why: {why}</div>}
      <WarningLines warnings={warnings} besides={entry?.trouble} />
    </ProblemPanel>
  );
}

/** How the command of the last run hides failures, or why its schedule is refused. */
export function MonitorAdvice({ monitor: { advice } }: { monitor: MonitorOut }) {
  return advice && <p className="note warn wrap">{capitalize(advice)}.</p>;
}

const hasFailed = (run: MonitorRun) => run.status === "failed";

function Elapsed({ since }: { since: string }) {
  return <>{useTicking(() => formatDuration(serverTime.now() - Date.parse(since)))}</>;
}
