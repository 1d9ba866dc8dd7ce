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
import { hasDaysToShow } from "../subject/enoughRuns";
import { recentRunsQuery } from "./useJobProblem";

const WINDOWS = ["1h", "24h", "7d"] as const;

/** The charts of the Overview tab, as far as the job has enough runs for them. */
export function JobCharts({ job, runs }: { job: JobOut; runs: readonly ExecutionOut[] }) {
  const finished = runs.filter((run) => run.finished_at).length;
  if (finished === 0 || !hasDaysToShow(job, finished)) return null;
  return (
    <div className="grid cols-2 subject-charts">
      <RunChart title="Duration with retries" runs={runs} field="duration_ms" />
      <Panel title="Daily results" aside="12 weeks">
        <Heatmap job={job.id} created={job.created_at} />
      </Panel>
    </div>
  );
}

/** The Statistics tab. */
export function JobStatistics({ job }: { job: JobOut }) {
  const runs = useQuery(recentRunsQuery(job.id)).data?.items ?? [];
  return (
    <div className="grid">
      <Statistics job={job} />
      <RunChart title="Start delay" runs={runs} field="lateness_ms" stroke="var(--warn-fill)" />
    </div>
  );
}

interface RunChartProps {
  title: string;
  /** Newest first. */
  runs: readonly ExecutionOut[];
  field: "duration_ms" | "lateness_ms";
  stroke?: string;
}

function RunChart({ runs, field, ...chart }: RunChartProps) {
  const navigate = useNavigate();
  const points = useMemo(
    () =>
      runs
        .filter((run) => run.duration_ms !== null)
        .map((run) => ({ at: Date.parse(run.fire_time), id: run.id, values: [run[field]] }))
        .reverse(),
    [runs, field],
  );
  return (
    <DurationChart
      {...chart}
      points={points}
      onPick={({ id }) => void navigate(`/executions/${id}`)}
    />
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
