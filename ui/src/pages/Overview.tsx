import { Skeleton } from "@mantine/core";
import {
  IconAlertTriangle,
  IconBell,
  IconCheck,
  IconHourglass,
  IconMinus,
} from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { lazy, type ReactNode, Suspense } from "react";
import { Link } from "react-router";
import { DeliveryWarning } from "../alerts/DeliveryWarning";
import { openIncidentsQuery } from "../alerts/queries";
import { SilenceCount } from "../alerts/Silenced";
import { ApiError } from "../api/problem";
import { clusterQuery, healthQuery, jobPageQuery, readyQuery, statsQuery } from "../api/queries";
import type { JobOut, NextFire } from "../api/schema";
import { asDuration, stepFor } from "../charts/scale";
import { ClusterProblems } from "../components/Nodes";
import { Panel, SkeletonLines } from "../components/Panel";
import { Segments } from "../components/Segments";
import { FAILING } from "../jobs/query";
import { summarizeStatus } from "../lib/statusSummary";
import { parseDuration } from "../lib/time";
import { useTitle } from "../lib/useTitle";
import { oneOf, useUrlState } from "../lib/useUrlState";
import { monitorCountQuery } from "../monitors/queries";
import { CurrentProblems } from "../overview/CurrentProblems";
import { ResultsChart, StartDelayChart } from "../overview/charts";
import { Figures } from "../overview/Figures";
import { LIST_LENGTH, NextRuns, Nodes, SKIPPED_RUNS_PATH, SkippedRuns } from "../overview/lists";
import { MonitorCounts } from "../overview/MonitorCounts";
import { collectProblems } from "../overview/problems";
import { useRestore } from "../restore/useRestore";
import { UndoneWork } from "../work/UndoneWork";

const StartCards = lazy(() => import("../start/StartCards"));

const WINDOWS = ["1h", "6h", "24h", "7d"] as const;

export default function Overview() {
  useTitle("Overview");
  const [params, change] = useUrlState();
  const window = oneOf(params.get("window"), WINDOWS);
  const windowMs = parseDuration(window);
  const step = stepFor(windowMs, 84);

  const stats = useQuery(statsQuery(window, asDuration(step)));
  const health = useQuery(healthQuery());
  const ready = useQuery(readyQuery());
  const cluster = useQuery(clusterQuery());
  const failing = useQuery(jobPageQuery({ ...FAILING, limit: LIST_LENGTH, sort: "name" }));

  // Statistics cover all jobs, so the server denies them to a key that is limited to tags.
  const limited = stats.error instanceof ApiError && stats.error.status === 403;
  const upcomingJobs = useQuery({
    ...jobPageQuery({ status: ["active"], sort: "next_fire_at", limit: LIST_LENGTH }),
    enabled: limited,
  });

  const open = useQuery(openIncidentsQuery());
  const monitors = useQuery(monitorCountQuery());

  const data = stats.data;
  const nextRuns = limited ? upcomingJobs.data?.items.flatMap(nextRunOf) : data?.next_fires;

  const incidents = open.data?.items ?? (open.error ? [] : undefined);
  const down =
    incidents && failing.data ? collectProblems(incidents, failing.data.items) : undefined;
  const monitorCount = monitors.data && Object.values(monitors.data).reduce((a, b) => a + b, 0);
  const replication = cluster.data?.replication ?? null;
  const headline = summarizeStatus({
    isHeld: useRestore()?.held,
    reachable: !(isUnreachable(stats.error) && isUnreachable(health.error)),
    ready: ready.data?.ready,
    readyProblems: (ready.data?.checks ?? [])
      .filter((check) => !check.ok)
      .map((check) => check.detail),
    recent: data?.recent,
    jobs: data?.jobs,
    monitors: monitorCount,
    limited,
    down,
    downMore: Boolean(open.data?.next_cursor || failing.data?.next_cursor),
    missed: data?.missed ?? 0,
    lapsedNodes: cluster.data?.totals.leases.lapsed,
    replication,
    window,
  });
  const jobs =
    data && data.jobs.active + data.jobs.paused + data.jobs.completed + data.jobs.cancelled;
  const empty = jobs === 0 && monitorCount === 0;

  return (
    <div className="grid">
      <section className="panel" aria-label="State">
        <div className="verdict">
          <span className={`verdict-mark mark-${headline.tone}`} aria-hidden="true">
            {STATUS_ICONS[headline.tone]}
          </span>
          <div className="grow">
            <h1 data-testid="verdict" aria-live="polite">
              {headline.title}
            </h1>
            <div className="dim">{headline.detail || "\u00a0"}</div>
          </div>
        </div>
        {down && incidents && (
          <CurrentProblems incidents={incidents} jobsWithoutIncident={down.jobsWithoutIncident} />
        )}
      </section>
      {/* Show the replication problems that the headline does not already mention. */}
      <ClusterProblems
        problems={replication?.problems.filter((problem) => !headline.detail.includes(problem))}
      />
      <UndoneWork />
      {!empty && <DeliveryWarning />}
      <SilenceCount />

      {!limited && !empty && (
        <Figures
          data={data}
          error={stats.error}
          retry={() => void stats.refetch()}
          window={window}
          windowSelector={
            <Segments
              data={WINDOWS}
              value={window}
              onChange={(value) => change({ window: value === "1h" ? null : value })}
              label="Time range"
            />
          }
        />
      )}

      {empty ? (
        <Suspense fallback={null}>
          <StartCards />
        </Suspense>
      ) : (
        <>
          {!limited && (
            <div className="grid cols-2">
              <Panel
                title="Executions"
                aside={
                  <span className="legend">
                    <span>
                      <i style={{ background: "var(--good-fill)" }} /> succeeded
                    </span>
                    <span>
                      <i style={{ background: "var(--bad-fill)" }} /> failed
                    </span>
                    <span>
                      <i style={{ boxShadow: "inset 0 0 0 1.5px var(--warn-fill)" }} /> skipped or
                      cancelled
                    </span>
                  </span>
                }
              >
                {data ? (
                  <ResultsChart minutes={data.minutes} windowMs={windowMs} step={step} />
                ) : (
                  <Skeleton height={132} />
                )}
              </Panel>
              <Panel
                title="Start delay"
                aside={
                  <span className="legend">
                    <span>
                      <i style={{ background: "var(--busy-fill)", height: 3 }} /> p50
                    </span>
                    <span>
                      <i style={{ background: "var(--warn-fill)", height: 3 }} /> p99
                    </span>
                  </span>
                }
              >
                {data ? (
                  <StartDelayChart minutes={data.minutes} windowMs={windowMs} step={step} />
                ) : (
                  <Skeleton height={132} />
                )}
              </Panel>
            </div>
          )}
          <div className="grid cols-3">
            <Panel
              title="Next runs"
              flush
              aside={
                <Link className="link" to="/timeline">
                  Timeline
                </Link>
              }
            >
              {nextRuns ? <NextRuns runs={nextRuns} /> : <SkeletonLines count={6} />}
            </Panel>
            <MonitorCounts />
            <Panel
              title="Skipped and cancelled"
              flush
              aside={
                <Link className="link" to={SKIPPED_RUNS_PATH}>
                  View all
                </Link>
              }
            >
              <SkippedRuns />
            </Panel>
          </div>
          <Nodes />
        </>
      )}
    </div>
  );
}

const STATUS_ICONS: Record<string, ReactNode> = {
  good: <IconCheck size={22} stroke={2.5} aria-hidden="true" />,
  bad: <IconBell size={21} stroke={2} aria-hidden="true" />,
  warn: <IconAlertTriangle size={20} stroke={2} aria-hidden="true" />,
  quiet: <IconMinus size={22} stroke={2.5} aria-hidden="true" />,
  busy: <IconHourglass size={20} stroke={2} aria-hidden="true" />,
};

function nextRunOf(job: JobOut): NextFire[] {
  return job.next_fire_at ? [{ job_id: job.id, job_name: job.name, due: job.next_fire_at }] : [];
}

function isUnreachable(error: unknown): boolean {
  return error instanceof ApiError && error.unreachable;
}
