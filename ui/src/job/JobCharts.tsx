import { Skeleton } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useMemo } from "react";
import { useNavigate } from "react-router";
import { jobStatsQuery } from "../api/queries";
import type { ExecutionOut, JobOut } from "../api/schema";
import { Heatmap } from "../components/Heatmap";
import { Figure, Panel } from "../components/Panel";
import { Segments } from "../components/Segments";
import { percent } from "../lib/text";
import { formatMillis } from "../lib/time";
import { oneOf, useUrlState } from "../lib/useUrlState";
import { DurationChart } from "../subject/DurationChart";

const WINDOWS = ["1h", "24h", "7d"] as const;

/** The charts and statistics of a job that has run. `runs` are newest first. */
export function JobCharts({ job, runs }: { job: JobOut; runs: readonly ExecutionOut[] }) {
  const navigate = useNavigate();
  const [durations, delays] = useMemo(() => {
    const ran = runs.filter((run) => run.duration_ms !== null).reverse();
    const pointsOf = (field: "duration_ms" | "lateness_ms") =>
      ran.map((run) => ({ at: Date.parse(run.fire_time), id: run.id, values: [run[field]] }));
    return [pointsOf("duration_ms"), pointsOf("lateness_ms")];
  }, [runs]);
  const open = ({ id }: { id: string }) => void navigate(`/executions/${id}`);
  return (
    <div className="grid cols-2 subject-charts">
      <DurationChart title="Duration with retries" points={durations} onPick={open} />
      <Panel title="Daily results" aside="12 weeks">
        <Heatmap job={job.name} created={job.created_at} />
      </Panel>
      <Statistics job={job} />
      <DurationChart title="Start delay" points={delays} stroke="var(--warn-fill)" onPick={open} />
    </div>
  );
}

function Statistics({ job }: { job: JobOut }) {
  const [params, change] = useUrlState();
  const window = oneOf(params.get("window"), ["24h", "1h", "7d"] as const);
  const { data } = useQuery(jobStatsQuery(job.id, window));
  const loading = <Skeleton width={70} height={20} />;
  const median = (label: string, times?: { p50: number | null; p95: number | null }) => (
    <Figure
      label={label}
      value={times ? formatMillis(times.p50) : loading}
      note={times?.p95 == null ? "" : `95% within ${formatMillis(times.p95)}`}
    />
  );
  return (
    <Panel
      title="Statistics"
      flush
      aside={
        <Segments
          data={WINDOWS}
          value={window}
          onChange={(value) => change({ window: value === "24h" ? null : value })}
          label="Time range"
        />
      }
    >
      <div className="figures">
        <Figure
          label="Success rate"
          value={data ? percent(data.success_ratio) : loading}
          note={data ? `${data.executions.failed} failed, ${data.missed} missed` : ""}
        />
        {median("Median attempt", data?.attempt_duration_ms)}
        {median("Median start delay", data?.lateness_ms)}
      </div>
    </Panel>
  );
}
