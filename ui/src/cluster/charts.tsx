import { useMemo } from "react";
import type { MinuteOut } from "../api/schema";
import { LineChart } from "../charts/LineChart";
import { describeCounts, describeValues } from "../charts/scale";
import { TimeBars } from "../charts/TimeBars";
import { useNow } from "../components/Time";
import { useZone } from "../lib/prefs";
import { clockTime, formatDay, formatDuration, formatMillis } from "../lib/time";

/**
 * The time range of a chart. It ends on a step boundary, so that bars do not move while hovered.
 */
function useAxis(windowMs: number, step: number): [number, number] {
  const now = useNow();
  const until = Math.ceil(now / step) * step;
  return [until - windowMs, until];
}

const RESULTS = ["succeeded", "failed", "skipped or cancelled"] as const;

interface ChartProps {
  minutes: readonly MinuteOut[];
  windowMs: number;
  step: number;
}

/** A bar chart of finished executions by result. */
export function ResultsChart({ minutes, windowMs, step }: ChartProps) {
  const [since, until] = useAxis(windowMs, step);
  const zone = useZone();
  const bars = useMemo(
    () =>
      minutes
        .map((bucket) => ({
          at: Date.parse(bucket.minute),
          values: [bucket.succeeded, bucket.failed, bucket.skipped + bucket.cancelled],
        }))
        .filter((bar) => bar.at >= since),
    [minutes, since],
  );
  if (bars.length === 0) return <EmptyChart windowMs={windowMs} />;
  return (
    <TimeBars
      bars={bars}
      since={since}
      until={until}
      step={step}
      label={`Finished runs: ${describeCounts(bars, RESULTS, (at) => `${formatDay(at, zone)}, ${clockTime(at, zone, false)}`)}`}
      series={[
        { label: RESULTS[0], fill: "var(--good-fill)" },
        { label: RESULTS[1], fill: "var(--bad-fill)" },
        { label: RESULTS[2], fill: "var(--warn-fill)", hollow: true },
      ]}
      tip={(bar) => (
        <>
          {formatDay(bar.at, zone)}, {clockTime(bar.at, zone, false)}
          {step > 60_000 && ` + ${formatDuration(step)}`}
          <br />
          {bar.values[0]?.toLocaleString("en")} succeeded
          <br />
          {bar.values[1]?.toLocaleString("en")} failed
          <br />
          {bar.values[2]?.toLocaleString("en")} skipped or cancelled
        </>
      )}
    />
  );
}

export function StartDelayChart({ minutes, windowMs, step }: ChartProps) {
  const [since, until] = useAxis(windowMs, step);
  const zone = useZone();
  const points = useMemo(() => {
    const delayByTime = new Map(
      minutes.map((bucket) => [Date.parse(bucket.minute), bucket.lateness_ms]),
    );
    const found = [];
    for (let at = since; at < until; at += step) {
      const lateness = delayByTime.get(at);
      found.push({ at: at + step / 2, values: [lateness?.p50 ?? null, lateness?.p99 ?? null] });
    }
    return found;
  }, [minutes, since, until, step]);
  if (points.every((point) => point.values.every((value) => value === null))) {
    return <EmptyChart windowMs={windowMs} />;
  }
  return (
    <LineChart
      points={points}
      since={since}
      until={until}
      height={132}
      log
      label={`Start delay: ${describeValues(points, ["p50", "p99"], formatMillis)}`}
      series={[
        { label: "p50", stroke: "var(--busy-fill)" },
        { label: "p99", stroke: "var(--warn-fill)" },
      ]}
      tip={(point) => (
        <>
          {formatDay(point.at, zone)}, {clockTime(point.at, zone, false)}
          <br />
          p50 {formatMillis(point.values[0])}
          <br />
          p99 {formatMillis(point.values[1])}
        </>
      )}
    />
  );
}

function EmptyChart({ windowMs }: { windowMs: number }) {
  return (
    <div className="chart-empty">No runs finished in the last {formatDuration(windowMs)}.</div>
  );
}
