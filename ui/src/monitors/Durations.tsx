import { useMemo } from "react";
import { LineChart } from "../charts/LineChart";
import { describeValues } from "../charts/scale";
import { Panel } from "../components/Panel";
import { useZone } from "../lib/prefs";
import { exactTime, formatMillis } from "../lib/time";
import type { MonitorRun } from "./runs";

/** A chart of the durations of recent runs. */
export function Durations({ runs }: { runs: readonly MonitorRun[] }) {
  const zone = useZone();
  const points = useMemo(
    () =>
      runs
        .filter((run) => run.durationMs !== null && run.endedAt !== null && run.status !== "log")
        .map((run) => ({
          at: Date.parse(run.endedAt as string),
          values: [run.durationMs],
          status: run.status,
        }))
        .reverse(),
    [runs],
  );
  // A line needs at least two points.
  if (points.length < 2) return null;
  const since = points[0]?.at ?? 0;
  return (
    <Panel title="Duration" aside={`last ${points.length} runs`}>
      <LineChart
        points={points}
        since={since}
        until={Math.max(since + 60_000, points.at(-1)?.at ?? 0)}
        label={`Recent runs: ${describeValues(points, ["duration"], formatMillis)}`}
        series={[{ label: "Duration", stroke: "var(--busy-fill)" }]}
        tip={(point) => (
          <>
            {formatMillis(point.values[0])}
            <br />
            {exactTime(point.at, zone)}
          </>
        )}
      />
    </Panel>
  );
}
