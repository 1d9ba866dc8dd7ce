import { Skeleton } from "@mantine/core";
import type { ReactNode } from "react";
import { Link } from "react-router";
import type { StatsOut } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { Figure } from "../components/Panel";
import { percent, rate } from "../lib/text";
import { formatMillis } from "../lib/time";

/** The execution statistics for a time window. */
export function Figures({
  data,
  error,
  retry,
  window,
  windowSelector,
}: {
  data: StatsOut | undefined;
  error: unknown;
  retry: () => void;
  window: string;
  windowSelector: ReactNode;
}) {
  return (
    <section className="panel" aria-label="Statistics">
      <div className="panel-head" style={{ alignItems: "center" }}>
        <h2>Statistics</h2>
        <div className="aside">{windowSelector}</div>
      </div>
      {error && !data ? (
        <div className="panel-body">
          <ErrorNote error={error} retry={retry} />
        </div>
      ) : (
        <div className="figures">
          {data ? (
            <LoadedFigures data={data} window={window} />
          ) : (
            Array.from({ length: 6 }, (_, index) => (
              <div className="figure" key={index} aria-busy="true">
                <Skeleton height={12} width={60} mb={8} />
                <Skeleton height={20} width={80} mb={8} />
                <Skeleton height={10} width={70} />
              </div>
            ))
          )}
        </div>
      )}
    </section>
  );
}

function LoadedFigures({ data, window }: { data: StatsOut; window: string }) {
  const { succeeded, failed, cancelled, skipped, claimed, pending } = data.executions;
  const ended = succeeded + failed + cancelled + skipped;
  const formatNumber = (number: number) => number.toLocaleString("en");
  return (
    <>
      <Figure
        label="Runs"
        value={rate(data.rates.ended_per_minute)}
        unit="per min"
        note={`${formatNumber(ended)} in ${window}`}
      />
      <Figure
        label="Success rate"
        value={percent(data.success_ratio)}
        note={failed ? `${formatNumber(failed)} failed` : "none failed"}
        {...(failed ? { tone: "bad" } : {})}
      />
      <Figure
        label="Median start delay"
        value={formatMillis(data.lateness_ms.p50)}
        note={`p99 ${formatMillis(data.lateness_ms.p99)}`}
      />
      <Figure
        label="In progress"
        value={formatNumber(claimed - data.waiting_for_runner)}
        unit="running"
        note={`${formatNumber(pending + data.waiting_for_runner)} waiting`}
      />
      <Figure
        label="Missed"
        value={formatNumber(data.missed)}
        note={
          <Link className="link" to="/executions?state=skipped&state=cancelled">
            {formatNumber(skipped)} skipped, {formatNumber(cancelled)} cancelled
          </Link>
        }
        {...(data.missed ? { tone: "warn" } : {})}
      />
      <Figure
        label="Jobs"
        value={formatNumber(data.jobs.active)}
        unit="active"
        note={data.jobs.paused ? `${formatNumber(data.jobs.paused)} paused` : "none paused"}
      />
    </>
  );
}
