import { useQuery } from "@tanstack/react-query";
import { lazy, Suspense, useState } from "react";
import { DeliveryWarning } from "../alerts/DeliveryWarning";
import { alertingQuery } from "../alerts/queries";
import { ApiError, isDenied, messageOf } from "../api/problem";
import { clusterQuery, healthQuery, readyQuery, statsQuery } from "../api/queries";
import { useSession } from "../api/session";
import { ClusterProblems } from "../components/Nodes";
import { uniteTags } from "../lib/permissions";
import { useTitle } from "../lib/useTitle";
import { AttentionList } from "../overview/AttentionList";
import { countAll, Health } from "../overview/Health";
import { LastDay } from "../overview/LastDay";
import { NextRuns } from "../overview/NextRuns";
import { NextSteps } from "../overview/NextSteps";
import { OtherNamespaces } from "../overview/OtherNamespaces";
import { OwnJobs } from "../overview/OwnJobs";
import { attentionQuery, FIRST_ROWS, undoneTotalsQuery } from "../overview/queries";
import { Retries } from "../overview/Retries";
import { ShowMore } from "../overview/ShowMore";
import { StatusIcon } from "../overview/StatusIcon";
import { summarizeStatus } from "../overview/statusSummary";
import { UndoneLink } from "../overview/UndoneLink";
import { useRestore } from "../restore/useRestore";
import "../overview/overview.css";

const StartCards = lazy(() => import("../start/StartCards"));

export default function Overview() {
  useTitle("Overview");
  // The server denies the statistics and the cluster to a key that is limited to tags.
  const { tags, limitedRoles } = useSession();
  const limited = tags !== null;
  const stats = useQuery(statsQuery("1h", "1m"));
  const health = useQuery(healthQuery());
  const ready = useQuery(readyQuery());
  const cluster = useQuery({ ...clusterQuery(), enabled: !limited });
  const alerting = useQuery({ ...alertingQuery(), retry: false });
  const [limit, setLimit] = useState(FIRST_ROWS);
  const attention = useQuery(attentionQuery(limit));
  const undone = useQuery(undoneTotalsQuery());
  const summary = attention.data;
  const failure = [attention, undone, stats, cluster, alerting]
    .map(({ error }) => error)
    .find((error) => error && !isDenied(error));

  const replication = cluster.data?.replication ?? null;
  const headline = summarizeStatus({
    isHeld: useRestore()?.held,
    reachable: !(isUnreachable(stats.error) && isUnreachable(health.error)),
    ready: ready.data?.ready,
    readyProblems: (ready.data?.checks ?? [])
      .filter((check) => !check.ok)
      .map((check) => check.detail),
    headline: summary?.headline,
    failure: failure ? messageOf(failure) : undefined,
    lapsedNodes: limited ? 0 : cluster.data?.totals.leases.lapsed,
    replication,
  });
  const counts = summary && { job: summary.jobs, monitor: summary.monitors };
  const empty = counts && !limited && countAll(counts.job) + countAll(counts.monitor) === 0;
  const counted = summary?.items.reduce((sum, item) => sum + item.undone, 0) ?? 0;
  const listsChannel = summary?.items.some(({ kind }) => kind === "channel");
  const lacksChannel = alerting.data?.enabled_channels === 0;

  return (
    <div className="grid">
      <section className="panel" aria-label="State">
        <div className="verdict">
          <span className={`verdict-mark mark-${headline.tone}`} aria-hidden="true">
            <StatusIcon tone={headline.tone} size={21} />
          </span>
          <div className="grow">
            <h1 data-testid="verdict" aria-live="polite">
              {headline.title}
            </h1>
            <div className="dim">{headline.detail || "\u00a0"}</div>
          </div>
        </div>
        {summary && <AttentionList items={summary.items} headline={headline.title} />}
        {summary && <ShowMore list={summary} limit={limit} onChange={setLimit} />}
        {undone.data && <UndoneLink list={undone.data} counted={counted} />}
        <LastDay />
      </section>
      {limitedRoles.length > 0 && <OwnJobs tags={uniteTags(limitedRoles)} />}
      {!headline.isAboutCluster && <ClusterProblems problems={replication?.problems} />}
      <Retries />
      <OtherNamespaces isEmpty={Boolean(empty)} />
      {empty && (
        <Suspense fallback={null}>
          <StartCards />
        </Suspense>
      )}
      <NextSteps lacksChannel={lacksChannel && !empty} />
      {!empty && (
        <>
          {!(listsChannel || lacksChannel) && <DeliveryWarning />}
          <Health counts={counts} />
          {!(counts && countAll(counts.job) === 0) && (
            <NextRuns fires={stats.data?.next_fires} limited={limited} />
          )}
        </>
      )}
    </div>
  );
}

function isUnreachable(error: unknown): boolean {
  return error instanceof ApiError && error.unreachable;
}
