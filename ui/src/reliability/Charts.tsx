import type { ReliabilityFigures, ReliabilityOut } from "../api/schema";
import { formatMillis } from "../lib/time";
import { DayChart, type Series } from "./DayChart";
import { formatRate, METRICS } from "./format";

const FEWEST_DAYS = 7;

const formatCount = (value: number) => value.toLocaleString("en");
const runs = (day: ReliabilityFigures) => day.succeeded + day.failed + day.skipped;

function rate(metric: "success_rate" | "on_time_rate" | "uptime", fill: string): Series {
  return { label: METRICS[metric], fill, value: (day) => day[metric], format: formatRate };
}

function outcome(name: "succeeded" | "failed" | "skipped", label: string, fill: string): Series {
  return { label, fill, value: (day) => (runs(day) ? day[name] : null), format: formatCount };
}

const JOB_RATES = [
  rate("on_time_rate", "var(--busy-fill)"),
  rate("success_rate", "var(--good-fill)"),
];
const UPTIME = [rate("uptime", "var(--good-fill)")];
const OUTCOMES = [
  outcome("succeeded", "Succeeded", "var(--good-fill)"),
  outcome("skipped", "Missed", "var(--warn-fill)"),
  outcome("failed", "Failed", "var(--bad-fill)"),
];
const INCIDENTS: Series[] = [
  { label: "Opened", fill: "var(--bad-fill)", value: (day) => day.incidents, format: formatCount },
];
const DURATION: Series[] = [
  {
    label: "Mean",
    fill: "var(--busy-fill)",
    value: (day) => day.mean_duration_ms,
    format: formatMillis,
  },
];

/** The charts for which a report has data. Durations only make sense for a single job. */
export function Charts({ report, oneJob }: { report: ReliabilityOut; oneJob: boolean }) {
  const { current, previous } = report;
  // A new installation has no days before its first, and one day is no more than the summary.
  const first = previous ? 0 : report.days.findIndex((day) => day.figures !== null);
  if (!current || (!previous && first === report.days.length - 1)) return null;
  const days = report.days.slice(Math.max(0, Math.min(first, report.days.length - FEWEST_DAYS)));
  return (
    <div className="grid reliability-pairs">
      {runs(current) > 0 && <DayChart title="Job rates" days={days} series={JOB_RATES} rates />}
      {runs(current) > 0 && <DayChart title="Runs" days={days} series={OUTCOMES} />}
      {oneJob && <DayChart title="Duration in ms" days={days} series={DURATION} />}
      {current.uptime !== null && (
        <DayChart title="Monitor uptime" days={days} series={UPTIME} rates />
      )}
      <DayChart title="Incidents" days={days} series={INCIDENTS} />
    </div>
  );
}
