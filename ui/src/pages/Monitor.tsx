import { useInfiniteQuery, useQueryClient } from "@tanstack/react-query";
import { useEffect, useMemo } from "react";
import { useParams } from "react-router";
import { DeliveryWarning } from "../alerts/DeliveryWarning";
import { SubjectSilences } from "../alerts/Silenced";
import { bandsQuery } from "../api/queries";
import type { MonitorOut } from "../api/schema";
import { WithTags } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { useDetail } from "../components/useDetail";
import { Chain } from "../dependencies/Chain";
import { useTitle } from "../lib/useTitle";
import { HealthLog } from "../monitors/HealthLog";
import { MonitorHeader } from "../monitors/MonitorHeader";
import { MonitorSettings } from "../monitors/MonitorSettings";
import { MonitorAdvice, MonitorProblem } from "../monitors/MonitorState";
import { monitorQuery, reportsQuery, transitionsQuery } from "../monitors/queries";
import { RunList } from "../monitors/RunList";
import { durationsOf, groupIntoRuns } from "../monitors/runs";
import { SnippetTabs } from "../monitors/SnippetTabs";
import { NumberCharts } from "../numbers/NumberCharts";
import { DurationChart } from "../subject/DurationChart";
import "../monitors/monitors.css";
import { MonitorUptime } from "../reliability/MonitorUptime";

/** A monitor's page: its health, runs, snippets and settings. */
export default function Monitor() {
  const { ref = "" } = useParams();
  const { data: monitor, fallback } = useDetail("monitor", monitorQuery(ref));
  useTitle(monitor?.title || monitor?.name || "Monitor");
  return monitor ? (
    <WithTags tags={monitor.tags}>
      <MonitorView key={monitor.id} monitor={monitor} />
    </WithTags>
  ) : (
    fallback
  );
}

function MonitorView({ monitor }: { monitor: MonitorOut }) {
  const client = useQueryClient();
  const reports = useInfiniteQuery(reportsQuery(monitor.id));
  const runs = useMemo(
    () => groupIntoRuns(reports.data?.pages.flatMap((page) => page.items) ?? [], monitor.runs),
    [reports.data, monitor.runs],
  );
  // Only the monitor is polled. Its history is refetched when the monitor shows new activity.
  const activityTimes = [
    monitor.last_report_at,
    monitor.since,
    ...monitor.runs.map((run) => run.heard_at),
  ];
  const activity = activityTimes.join(" ");
  // biome-ignore lint/correctness/useExhaustiveDependencies: refetches only after new activity
  useEffect(() => {
    void client.invalidateQueries({ queryKey: reportsQuery(monitor.id).queryKey });
    void client.invalidateQueries({ queryKey: transitionsQuery(monitor.id).queryKey });
    void client.invalidateQueries({ queryKey: bandsQuery({ monitor: monitor.id }).queryKey });
  }, [activity]);
  const first = monitor.last_report_at === null;
  // A source's adapter reports the runs.
  const needsPings = monitor.source === null;
  return (
    <>
      <MonitorHeader monitor={monitor} />
      <SubjectSilences kind="monitor" id={monitor.id} />
      <MonitorProblem monitor={monitor} runs={runs} />
      <div className="grid">
        {first && <DeliveryWarning />}
        <MonitorAdvice monitor={monitor} />
        <div className="grid cols-main">
          <div className="grid">
            {first && needsPings && <SnippetTabs monitor={monitor} />}
            {reports.error && !reports.data ? (
              <ErrorNote error={reports.error} retry={() => void reports.refetch()} />
            ) : (
              <RunList
                monitor={monitor.id}
                createdAt={monitor.created_at}
                runs={runs}
                isLoading={reports.isPending}
                shownError={monitor.health === "down" ? monitor.condition?.error : null}
                more={
                  reports.hasNextPage
                    ? {
                        read: () => void reports.fetchNextPage(),
                        pending: reports.isFetchingNextPage,
                      }
                    : null
                }
              />
            )}
            <Chain kind="monitor" id={monitor.id} />
            <NumberCharts kind="monitors" of={monitor} />
            <DurationChart title="Duration" points={durationsOf(runs)} />
            {monitor.health !== "new" && <MonitorUptime monitor={monitor} />}
            {!first && needsPings && <SnippetTabs monitor={monitor} />}
          </div>
          <div className="grid">
            <MonitorSettings monitor={monitor} />
            {monitor.health !== "new" && <HealthLog monitor={monitor} />}
          </div>
        </div>
      </div>
    </>
  );
}
