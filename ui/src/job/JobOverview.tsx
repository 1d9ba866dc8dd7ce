import { Skeleton } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useMemo } from "react";
import { Link, useNavigate } from "react-router";
import { executionPageQuery, jobPreviewQuery, jobStatsQuery } from "../api/queries";
import type { JobOut } from "../api/schema";
import { LineChart, type Point } from "../charts/LineChart";
import { describeValues } from "../charts/scale";
import { Heatmap } from "../components/Heatmap";
import { Figure, Panel, SkeletonLines } from "../components/Panel";
import { ScrollX } from "../components/ScrollX";
import { Segments } from "../components/Segments";
import { StateMark } from "../components/State";
import { ClockTime, RelTime } from "../components/Time";
import { JobDependencies } from "../dependencies/JobDependencies";
import { outcomeLabel, stateDisplay, statusDisplay } from "../lib/labels";
import { useZone } from "../lib/prefs";
import { formatParams, periodOf } from "../lib/runs";
import { count, percent } from "../lib/text";
import { clockTime, exactTime, formatDay, formatMillis, offsetName } from "../lib/time";
import { oneOf, useUrlState } from "../lib/useUrlState";
import { NumberCharts } from "../numbers/NumberCharts";
import { kindOf, TARGETS } from "../targets";
import { TriggerUrl } from "./TriggerUrl";

const WINDOWS = ["1h", "24h", "7d"] as const;

/** The Overview tab: statistics, charts, next runs and recent executions. */
export function JobOverview({ job }: { job: JobOut }) {
  const [params, change] = useUrlState();
  const window = oneOf(params.get("window"), ["24h", "1h", "7d"] as const);
  const stats = useQuery(jobStatsQuery(job.id, window));
  const data = stats.data;
  const last = job.last_execution;
  const onDemand = (job.inherited_schedule ?? job.schedule).on_demand;
  return (
    <div className="grid">
      <section className="panel" aria-label="Statistics">
        <div className="panel-head" style={{ alignItems: "center" }}>
          <div className="grow">
            {/* Without a description, the page's header already shows the schedule. */}
            <h2>{job.description ? job.schedule.description : "Statistics"}</h2>
            <div className="dim wrap">{TARGETS[kindOf(job.target)].summary(job.target)}</div>
          </div>
          <div className="aside">
            <Segments
              data={WINDOWS}
              value={window}
              onChange={(value) => change({ window: value === "24h" ? null : value })}
              label="Time range"
            />
          </div>
        </div>
        <div className="figures">
          <Figure
            label="Next run"
            value={<RelTime at={job.next_fire_at} none="none" />}
            note={
              job.next_fire_at ? (
                <ClockTime at={job.next_fire_at} />
              ) : onDemand && job.status === "active" ? (
                job.after ? (
                  "Runs after its first parent"
                ) : (
                  "Runs on demand"
                )
              ) : (
                statusDisplay(job.status).label
              )
            }
          />
          <Figure
            label="Last result"
            value={
              last ? (
                <Link className="name" to={`/executions/${last.id}`}>
                  <span
                    style={{ fontSize: "0.875rem" }}
                    className={`tone-${stateDisplay(last.state).tone}`}
                  >
                    <StateMark state={last.state} /> {stateDisplay(last.state).label}
                  </span>
                </Link>
              ) : (
                "–"
              )
            }
            note={last ? <RelTime at={last.fire_time} /> : "No results yet"}
          />
          <Figure
            label="Success rate"
            value={data ? percent(data.success_ratio) : <Skeleton width={70} height={20} />}
            note={data ? `${data.executions.failed} failed, ${data.missed} missed` : ""}
          />
          <Figure
            label="Attempt duration p50"
            value={
              data ? (
                formatMillis(data.attempt_duration_ms.p50)
              ) : (
                <Skeleton width={70} height={20} />
              )
            }
            note={data ? `p95 ${formatMillis(data.attempt_duration_ms.p95)}` : ""}
          />
          <Figure
            label="Start delay p50"
            value={data ? formatMillis(data.lateness_ms.p50) : <Skeleton width={70} height={20} />}
            note={data ? `p95 ${formatMillis(data.lateness_ms.p95)}` : ""}
          />
        </div>
      </section>
      <JobDependencies job={job} />
      <NumberCharts kind="jobs" of={job} />
      <Charts job={job} />
      <div className="grid cols-2">
        {onDemand ? (
          <div className="grid" style={{ alignContent: "start" }}>
            <TriggerUrl key={job.id} job={job} />
          </div>
        ) : (
          <NextRuns job={job} />
        )}
        <div className="grid" style={{ alignContent: "start" }}>
          <Panel title="Daily results" aside="12 weeks">
            <Heatmap job={job.name} created={job.created_at} />
          </Panel>
          <RecentExecutions job={job} />
        </div>
      </div>
    </div>
  );
}

function Charts({ job }: { job: JobOut }) {
  const navigate = useNavigate();
  const zone = useZone();
  const history = useQuery(executionPageQuery({ job: job.id, limit: 100 }));
  const points = useMemo(() => {
    const ran = (history.data?.items ?? [])
      .filter((execution) => execution.duration_ms !== null)
      .reverse();
    return {
      duration: ran.map((execution) => ({
        at: Date.parse(execution.fire_time),
        id: execution.id,
        values: [execution.duration_ms],
      })),
      lateness: ran.map((execution) => ({
        at: Date.parse(execution.fire_time),
        id: execution.id,
        values: [execution.lateness_ms],
      })),
    };
  }, [history.data]);
  const since = points.duration[0]?.at ?? 0;
  const until = Math.max(since + 60_000, points.duration.at(-1)?.at ?? 0);
  return (
    <div className="grid cols-2">
      {(
        [
          ["Duration with retries", points.duration, "var(--busy-fill)"],
          ["Start delay", points.lateness, "var(--warn-fill)"],
        ] as const
      ).map(([title, chartPoints, stroke]) => (
        <Panel
          key={title}
          title={title}
          aside={chartPoints.length > 0 && `last ${count(chartPoints.length, "execution")}`}
        >
          {!history.data ? (
            <Skeleton height={104} />
          ) : chartPoints.length === 0 ? (
            <div className="dim" style={{ padding: "30px 0", textAlign: "center" }}>
              No executions yet.
            </div>
          ) : (
            <LineChart
              points={chartPoints}
              since={since}
              until={until}
              label={`Recent executions: ${describeValues(chartPoints, [title.toLowerCase()], formatMillis)}`}
              series={[{ label: title, stroke }]}
              onPick={(point: Point) =>
                void navigate(`/executions/${(point as Point & { id: string }).id}`)
              }
              tip={(point) => (
                <>
                  {formatMillis(point.values[0])}
                  <br />
                  {exactTime(point.at, zone)}
                </>
              )}
            />
          )}
        </Panel>
      ))}
    </div>
  );
}

function NextRuns({ job }: { job: JobOut }) {
  const zone = useZone();
  const preview = useQuery(jobPreviewQuery(job.id, job.version, 10));
  const jobZone = job.schedule.timezone;
  const showBothZones = jobZone !== zone;
  return (
    <Panel
      title="Next runs"
      flush
      aside={
        job.status === "active"
          ? undefined
          : `preview; the job is ${statusDisplay(job.status).label.toLowerCase()}`
      }
    >
      {!preview.data ? (
        <SkeletonLines count={10} />
      ) : preview.data.items.length === 0 ? (
        <div className="blank">The schedule has ended.</div>
      ) : (
        <ScrollX label="Next runs">
          <table className="table">
            <thead>
              <tr>
                <th>{jobZone}</th>
                {showBothZones && <th>{zone}</th>}
                <th className="right">From now</th>
              </tr>
            </thead>
            <tbody>
              {preview.data.items.map((run) => {
                const at = Date.parse(run.fire_time);
                return (
                  <tr key={run.fire_time}>
                    <td className="nowrap">
                      {formatDay(at, jobZone)} {clockTime(at, jobZone)}{" "}
                      {run.fire_time === job.skipped_fire_at && (
                        <span className="tag tone-warn">skipped</span>
                      )}
                      {run.offset_changed && (
                        <span
                          className="tag tone-warn"
                          data-tip={`The UTC offset changes to ${offsetName(at, jobZone)}`}
                        >
                          clock change, {offsetName(at, jobZone)}
                        </span>
                      )}
                    </td>
                    {showBothZones && (
                      <td className="nowrap">
                        {formatDay(at, zone)} {clockTime(at, zone)}
                      </td>
                    )}
                    <td className="right dim">
                      <RelTime at={run.fire_time} />
                    </td>
                  </tr>
                );
              })}
            </tbody>
          </table>
        </ScrollX>
      )}
    </Panel>
  );
}

function RecentExecutions({ job }: { job: JobOut }) {
  const history = useQuery(executionPageQuery({ job: job.id, limit: 100 }));
  return (
    <Panel
      title="Recent executions"
      flush
      aside={
        <Link className="link" to="?tab=history">
          History
        </Link>
      }
    >
      {!history.data ? (
        <SkeletonLines count={5} />
      ) : history.data.items.length === 0 ? (
        <div className="blank">No executions yet.</div>
      ) : (
        <ul className="rows">
          {history.data.items.slice(0, 6).map((execution) => (
            <li key={execution.id}>
              <StateMark state={execution.state} />
              <Link className="name" to={`/executions/${execution.id}`}>
                <ClockTime at={periodOf(execution)} />
              </Link>
              <span className="dim cut">
                {[formatParams(execution), outcomeLabel(execution)].filter(Boolean).join(" · ")}
                {execution.attempt_count > 1 ? ` · ${execution.attempt_count} attempts` : ""}
              </span>
              <span className="end num">{formatMillis(execution.duration_ms)}</span>
            </li>
          ))}
        </ul>
      )}
    </Panel>
  );
}
