import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import type { MonitorOut } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { Panel } from "../components/Panel";
import { serverTime } from "../lib/clock";
import { addDays, formatRate, isoDate, shortDate } from "./format";
import { HistoryLegend, HistoryStrip } from "./HistoryStrip";
import { reliabilityQuery } from "./queries";

const DAYS = 90;

/** The history strip on a monitor's page, once it has more than one day to show. */
export function MonitorUptime({ monitor }: { monitor: MonitorOut }) {
  const to = isoDate(serverTime.now());
  const from = addDays(to, 1 - DAYS);
  const report = useQuery({
    ...reliabilityQuery({ monitor: monitor.id, from, to }),
    refetchInterval: 60_000,
  });
  const history = report.data?.rows[0]?.history ?? [];
  if (!report.error && history.filter((day) => day !== null).length < 2) return null;
  const uptime = report.data?.current?.uptime ?? null;
  const link = `/reliability?${new URLSearchParams({ monitor: monitor.name, from, to })}`;
  return (
    <Panel
      title="Uptime"
      aside={
        <Link className="link" to={link}>
          {uptime === null ? "Reliability summary" : `${formatRate(uptime)} in ${DAYS} days`}
        </Link>
      }
    >
      {report.data ? (
        <HistoryStrip history={history} from={from} />
      ) : (
        <ErrorNote error={report.error} retry={() => void report.refetch()} />
      )}
      <div className="history-axis">
        <span>{shortDate(from)}</span>
        <span>Today</span>
      </div>
      <HistoryLegend />
    </Panel>
  );
}
