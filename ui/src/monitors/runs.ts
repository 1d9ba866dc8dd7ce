import type { MonitorOut, ReportOut } from "../api/schema";

/** A run that was assembled from its reports, or a log entry, which belongs to no run. */
export interface MonitorRun {
  /** The id of its newest report. */
  id: string;
  status: "succeeded" | "failed" | "ended" | "skipped" | "running" | "lost" | "log";
  run: string;
  /** `null` if no start was reported. */
  startedAt: string | null;
  endedAt: string | null;
  durationMs: number | null;
  heartbeats: number;
  exitStatus: number | null;
  error: string | null;
  skipReason: ReportOut["skip_reason"];
  host: string | null;
  source: string | null;
  /** The reports that have output, oldest first. */
  outputs: { id: string; size: number }[];
}

/**
 * Groups each start with its heartbeats and its end, newest first. A run without an end is
 * `running` while the monitor lists it as active, and `lost` after that.
 */
export function groupIntoRuns(
  reports: readonly ReportOut[],
  live: MonitorOut["runs"],
): MonitorRun[] {
  const runs: MonitorRun[] = [];
  // Reports are newest first, so these runs, by run id, still lack their start report.
  const awaitingStart = new Map<string, MonitorRun>();
  for (const report of reports) {
    const at = report.told_at ?? report.at;
    const ends = ["succeeded", "failed", "ended", "skipped"].includes(report.status);
    let run = ends || report.status === "log" ? undefined : awaitingStart.get(report.run);
    if (!run) {
      const alive = live.some((active) => active.run === report.run);
      run = {
        id: report.id,
        status:
          report.status === "started" || report.status === "heartbeat"
            ? alive && !runs.some((newer) => newer.run === report.run && newer.status !== "log")
              ? "running"
              : "lost"
            : report.status,
        run: report.run,
        startedAt: null,
        endedAt: ends || report.status === "log" ? at : null,
        durationMs: report.duration_ms,
        heartbeats: 0,
        exitStatus: report.exit_status,
        error: report.error,
        skipReason: report.skip_reason,
        host: report.host,
        source: report.source,
        outputs: [],
      };
      runs.push(run);
      if (report.status !== "log") awaitingStart.set(report.run, run);
    }
    if (report.status === "heartbeat") run.heartbeats += 1;
    if (report.status === "started") {
      run.startedAt = at;
      if (run.endedAt) run.durationMs ??= Date.parse(run.endedAt) - Date.parse(at);
      awaitingStart.delete(report.run);
    }
    if (report.size > 0) run.outputs.unshift({ id: report.id, size: report.size });
  }
  return runs;
}

/** The durations of the runs that have ended, oldest first. */
export function durationsOf(runs: readonly MonitorRun[]) {
  return runs
    .flatMap(({ status, endedAt, durationMs }) =>
      endedAt === null || durationMs === null || status === "log"
        ? []
        : [{ at: Date.parse(endedAt), values: [durationMs] }],
    )
    .reverse();
}
