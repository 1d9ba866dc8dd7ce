import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { abbreviateList } from "../alerts/scope";
import { executionQuery } from "../api/queries";
import type { RepairOut } from "../api/schema";
import { jobPath } from "../lib/paths";
import { formatParams } from "../lib/runs";
import { count } from "../lib/text";
import { canRunPeriod, formatPeriodOf } from "../periods/states";
import { type Entry, entriesOf, groupEntries, jobOf, keyOf, without } from "./entries";
import { WorkButton } from "./WorkButton";

const MAX_OBSTACLES_SHOWN = 10;

type Obstacle = RepairOut["remaining"][number];

/** What a repair would run and send, unless the selection already says all that. */
export function RepairSteps({ repair, selected }: { repair: RepairOut; selected: Entry[] }) {
  const steps = repair.steps.map((step) => ({
    ...step,
    added: without(entriesOf(step), selected).map(({ period }) =>
      formatPeriodOf(period, step.timezone),
    ),
    values: [...new Set(step.params.map((params) => formatParams({ params })))].filter(Boolean),
  }));
  if (steps.length < 2 && !steps.some(({ added, values }) => added.length + values.length > 0))
    return null;
  return (
    <div>
      <h3 className="repair-heading">What will run</h3>
      <ol className="repair-list" aria-label="Steps">
        {steps.map(({ job_id, job_name, total, added, values }) => (
          <li key={job_id} className="wrap">
            <div>
              <strong>{job_name}</strong> <span className="dim">{count(total, "run")}</span>
            </div>
            {added.length > 0 && (
              <div className="tone-warn">
                Includes {abbreviateList(added)}, to complete the chain of a selected run.
              </div>
            )}
            {values.map((text) => (
              <div key={text} className="dim">
                Sends {text}
              </div>
            ))}
          </li>
        ))}
      </ol>
    </div>
  );
}

/** The server's advice, with a control of this dialog in place of its shell command. */
function adviceOf({ advice, command, selectable }: Obstacle): string {
  return command ? advice.replace(command, selectable ? "select it above" : "choose Run") : advice;
}

/** The selected or needed periods that a repair cannot run, by job and reason. */
export function Obstacles({
  repair: { remaining, remaining_total: total },
}: {
  repair: RepairOut;
}) {
  if (total === 0) return null;
  const groups = groupEntries(remaining, (entry) => entry.job_id + adviceOf(entry));
  const shown = groups.slice(0, MAX_OBSTACLES_SHOWN);
  const omitted = total - shown.flat().length;
  return (
    <div>
      <h3 className="repair-heading">{count(total, "run")} cannot start yet</h3>
      <ul className="repair-list" aria-label="Obstacles">
        {shown.map((group) => (
          <ObstacleGroup key={keyOf(group[0])} group={group} />
        ))}
        {omitted > 0 && <li className="dim">and {omitted.toLocaleString("en")} more</li>}
      </ul>
    </div>
  );
}

function ObstacleGroup({ group }: { group: [Obstacle, ...Obstacle[]] }) {
  const [first] = group;
  const { period, timezone } = first;
  const runId = period.executions[0]?.id ?? "";
  const run = useQuery({ ...executionQuery(runId), enabled: Boolean(runId) }).data;
  const monitor = run?.parents?.find(({ kind, met }) => kind === "monitor" && !met);
  const advice = adviceOf(first);
  return (
    <li className="wrap">
      <div>
        <JobLink id={first.job_id} name={first.job_name} />{" "}
        <span className="dim">
          {abbreviateList(group.map((entry) => formatPeriodOf(entry.period, timezone)))}
        </span>
      </div>
      <div>
        {advice} {monitor?.fire_time && `If ${monitor.name} did its work, mark that as done.`}
      </div>
      <div className="work-actions">
        {monitor?.fire_time && (
          <WorkButton
            action="mark"
            label={`Mark ${monitor.name}…`}
            subjects={[{ ...monitor, kind: "monitor" }]}
            periods={[monitor.fire_time]}
          />
        )}
        {first.command && !first.selectable && (
          <WorkButton
            action="run"
            job={jobOf(first)}
            time={period.fire_time}
            repeat={canRunPeriod(period) ? undefined : run}
          />
        )}
      </div>
    </li>
  );
}

export function JobLink({ id, name }: { id: string; name: string }) {
  return (
    <Link className="link wrap" to={jobPath({ id })}>
      {name}
    </Link>
  );
}
