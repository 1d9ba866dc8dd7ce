import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { executionPageQuery } from "../api/queries";
import type { JobOut } from "../api/schema";
import { Panel } from "../components/Panel";
import { ClockTime } from "../components/Time";
import { statusDisplay } from "../lib/labels";
import { periodOf } from "../lib/runs";
import { count } from "../lib/text";
import { PeriodGrid } from "../periods/PeriodGrid";
import { trackQuery } from "../periods/queries";
import { choicesQuery } from "../work/requests";
import { ParentResults, WaitDeadline } from "./ParentWait";
import { awaitsParents, parentPage } from "./parents";
import { dependenciesQuery } from "./query";

const WAITING_RUNS = 3;

/** A job's periods, waiting runs, parents and children. Nothing for a plain job. */
export function JobDependencies({ job }: { job: JobOut }) {
  const { data } = useQuery(dependenciesQuery(job));
  const history = useQuery(executionPageQuery({ job: job.id, limit: 100 }));
  const hasChildren = Boolean(data?.children.length);
  const { data: choices = [] } = useQuery({ ...choicesQuery(job.id), enabled: hasChildren });
  const track = useQuery(trackQuery(job)).data?.track;
  if (!data) return null;
  if (data.parents.length === 0 && !hasChildren)
    return track === "every" && <PeriodGrid key={job.id} jobId={job.id} />;
  const waiting = history.data?.items.filter(awaitsParents).slice(0, WAITING_RUNS) ?? [];
  return (
    <>
      <PeriodGrid key={job.id} jobId={job.id} />
      {waiting.map((execution) => (
        <Panel
          key={execution.id}
          flush
          title="Waiting run"
          aside={
            <Link className="link" to={`/executions/${execution.id}`}>
              <ClockTime at={periodOf(execution)} />
            </Link>
          }
        >
          <ParentResults execution={execution} />
          <div className="dim" style={{ padding: "8px 14px" }}>
            <WaitDeadline execution={execution} />
          </div>
        </Panel>
      ))}
      <div className={data.parents.length && data.children.length ? "grid cols-2" : "grid"}>
        {data.parents.length > 0 && (
          <Panel title="Parents" flush aside={job.wait && `waits up to ${job.wait}`}>
            <ul className="rows">
              {data.parents.map((parent) => (
                <li key={`${parent.kind}/${parent.name}`} style={{ flexWrap: "wrap" }}>
                  {parent.id ? (
                    <Link className="name cut" to={parentPage(parent)}>
                      {parent.name}
                    </Link>
                  ) : (
                    parent.name
                  )}
                  {parent.kind === "monitor" && (
                    <span className="tag">{parent.on === "missed" ? "if missed" : "monitor"}</span>
                  )}
                  <span className="dim cut">{parent.schedule}</span>
                </li>
              ))}
            </ul>
          </Panel>
        )}
        {data.children.length > 0 && (
          <Panel title="Children" flush aside={data.more_children && "the first 200"}>
            <ul className="rows" style={{ maxHeight: 280, overflowY: "auto" }}>
              {data.children.map((child) => (
                <li key={child.id}>
                  <Link className="name cut" to={parentPage({ kind: "job", name: child.name })}>
                    {child.name}
                  </Link>
                  <ChildState
                    child={child}
                    undone={choices.filter(({ job_id }) => job_id === child.id).length}
                  />
                </li>
              ))}
            </ul>
          </Panel>
        )}
      </div>
    </>
  );
}

/** An active child with undone work must not look healthy. */
function ChildState({ child, undone }: { child: Pick<JobOut, "status">; undone: number }) {
  return child.status === "active" && undone > 0 ? (
    <span className="end">
      <span className="tone-bad">{count(undone, "run")} undone</span>
    </span>
  ) : (
    <span className="end">{statusDisplay(child.status).label}</span>
  );
}
