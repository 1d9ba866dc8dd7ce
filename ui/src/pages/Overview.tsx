import {
  IconAlertTriangle,
  IconBell,
  IconCheck,
  IconHourglass,
  IconMinus,
} from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { lazy, type ReactNode, Suspense } from "react";
import { DeliveryWarning } from "../alerts/DeliveryWarning";
import { alertingQuery, openIncidentsQuery } from "../alerts/queries";
import { ApiError, messageOf } from "../api/problem";
import {
  clusterQuery,
  healthQuery,
  jobCountQuery,
  jobPageQuery,
  readyQuery,
  statsQuery,
} from "../api/queries";
import { ClusterProblems } from "../components/Nodes";
import { useTitle } from "../lib/useTitle";
import { monitorCountQuery, monitorPageQuery } from "../monitors/queries";
import { CurrentProblems, MAX_ROWS } from "../overview/CurrentProblems";
import { Health } from "../overview/Health";
import { NextRuns } from "../overview/NextRuns";
import { OtherNamespaces } from "../overview/OtherNamespaces";
import { countAll, type DownList, type Problems } from "../overview/problems";
import { summarizeStatus } from "../overview/statusSummary";
import { useRestore } from "../restore/useRestore";
import { UndoneWork, useUndoneWork } from "../work/UndoneWork";
import "../overview/overview.css";

const StartCards = lazy(() => import("../start/StartCards"));

/** No event says that a job or monitor has missed its run. */
const POLL_INTERVAL_MS = 5_000;

export default function Overview() {
  useTitle("Overview");
  const stats = useQuery(statsQuery("1h", "1m"));
  const health = useQuery(healthQuery());
  const ready = useQuery(readyQuery());
  const cluster = useQuery(clusterQuery());
  const alerting = useQuery({ ...alertingQuery(), retry: false });
  const undone = useUndoneWork();
  const { data: jobs, error: jobsError } = useQuery(jobCountQuery());
  const counted = useQuery(monitorCountQuery());
  // Totals cover the namespace, so the server denies them to a key that is limited to tags.
  const limited = isDenied(stats.error);
  const monitors = counted.data ?? (limited ? {} : undefined);
  const { problems, errors } = useProblems(jobs?.down, counted.data?.down);
  const failure = [
    ...errors,
    jobsError,
    counted.error,
    undone.error,
    stats.error,
    cluster.error,
    alerting.error,
  ].find((error) => error && !isDenied(error));

  const replication = cluster.data?.replication ?? null;
  const headline = summarizeStatus({
    isHeld: useRestore()?.held,
    reachable: !(isUnreachable(stats.error) && isUnreachable(health.error)),
    ready: ready.data?.ready,
    readyProblems: (ready.data?.checks ?? [])
      .filter((check) => !check.ok)
      .map((check) => check.detail),
    recent: stats.data?.recent,
    jobs,
    monitors,
    problems,
    undone: undone.data?.pages[0]?.total ?? (undone.error ? 0 : undefined),
    failure: failure ? messageOf(failure) : undefined,
    failingChannels: alerting.data?.failing_channels.length,
    limited,
    missed: stats.data?.missed ?? 0,
    lapsedNodes: cluster.data?.totals.leases.lapsed,
    replication,
  });
  const counts = jobs && monitors && { job: jobs, monitor: monitors };
  const empty = counts && !limited && countAll(jobs) + countAll(monitors) === 0;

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
        {problems && <CurrentProblems problems={problems} />}
      </section>
      {/* Show the replication problems that the headline does not already mention. */}
      <ClusterProblems
        problems={replication?.problems.filter((problem) => !headline.detail.includes(problem))}
      />
      <UndoneWork />
      <OtherNamespaces isEmpty={Boolean(empty)} />
      {empty ? (
        <Suspense fallback={null}>
          <StartCards />
        </Suspense>
      ) : (
        <>
          <DeliveryWarning />
          <Health counts={counts} />
          {!(jobs && countAll(jobs) === 0) && (
            <NextRuns fires={stats.data?.next_fires} limited={limited} />
          )}
        </>
      )}
    </div>
  );
}

function useProblems(jobsDown?: number, monitorsDown?: number) {
  const open = useQuery(openIncidentsQuery());
  const jobs = useQuery({
    ...jobPageQuery({ health: ["down"], include: "health", limit: MAX_ROWS }),
    refetchInterval: POLL_INTERVAL_MS,
  });
  const monitors = useQuery({
    ...monitorPageQuery({ health: ["down"], limit: MAX_ROWS }),
    refetchInterval: POLL_INTERVAL_MS,
  });
  const errors = [open.error, jobs.error, monitors.error];
  // What is down is still listed if the incidents cannot be read.
  const incidents = open.data?.items ?? (open.error ? [] : undefined);
  if (!(incidents && jobs.data && monitors.data)) return { errors };
  const problems: Problems = {
    incidents,
    hasMoreIncidents: Boolean(open.data?.next_cursor),
    jobs: downList(jobs.data, jobsDown),
    monitors: downList(monitors.data, monitorsDown),
  };
  return { problems, errors };
}

function downList<Item>(
  page: { items: Item[]; next_cursor?: string | null },
  total?: number,
): DownList<Item> {
  return { items: page.items, total, hasMore: Boolean(page.next_cursor) };
}

const STATUS_ICONS: Record<string, ReactNode> = {
  good: <IconCheck size={22} stroke={2.5} aria-hidden="true" />,
  bad: <IconBell size={21} stroke={2} aria-hidden="true" />,
  warn: <IconAlertTriangle size={20} stroke={2} aria-hidden="true" />,
  quiet: <IconMinus size={22} stroke={2.5} aria-hidden="true" />,
  busy: <IconHourglass size={20} stroke={2} aria-hidden="true" />,
};

function isUnreachable(error: unknown): boolean {
  return error instanceof ApiError && error.unreachable;
}

function isDenied(error: unknown): boolean {
  return error instanceof ApiError && error.status === 403;
}
