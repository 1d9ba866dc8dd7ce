import { LineChart, type Point } from "../charts/LineChart";
import { describeValues } from "../charts/scale";
import { Panel } from "../components/Panel";
import { useZone } from "../lib/prefs";
import { exactTime, formatMillis, MINUTE } from "../lib/time";
import { RUNS_FOR_A_CHART } from "./enoughRuns";

/** A chart of one duration of recent runs, oldest first. Nothing until there are enough. */
export function DurationChart<P extends Point>({
  title,
  points,
  stroke = "var(--busy-fill)",
  onPick,
}: {
  title: string;
  points: readonly P[];
  stroke?: string;
  onPick?: (point: P) => void;
}) {
  const zone = useZone();
  if (points.length < RUNS_FOR_A_CHART) return null;
  const since = points[0]?.at ?? 0;
  return (
    <Panel title={title} aside={`last ${points.length} runs`}>
      <LineChart
        points={points}
        since={since}
        until={Math.max(since + MINUTE, points.at(-1)?.at ?? 0)}
        label={`Recent runs: ${describeValues(points, [title.toLowerCase()], formatMillis)}`}
        series={[{ label: title, stroke }]}
        onPick={onPick && ((point) => onPick(point as P))}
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
