import type { GlanceOut } from "../api/schema";
import { stateDisplay, type Tone } from "./labels";
import { count } from "./text";
import { exactTime, formatMillis } from "./time";

/** What a bar shows of a job's execution, or of a monitor's report. */
export type Result = Pick<GlanceOut, "fire_time" | "duration_ms"> &
  Partial<Pick<GlanceOut, "waiting" | "http_status" | "reason_text">> & { state: string };

export const HEIGHT = 20;
/** The distance between the left edges of two bars, in pixels. */
export const STEP = 6;
const WIDTH = 5;

const shownState = (result: Result) => (result.waiting ? "pending" : result.state);

/** One SVG path per tone, containing all bars of that tone. The newest bar is in the last slot. */
export function barPaths(executions: readonly Result[], slots: number): [Tone, string][] {
  const longest = Math.max(1, ...executions.map((execution) => execution.duration_ms ?? 0));
  const paths = new Map<Tone, string>();
  executions.forEach((execution, index) => {
    const { tone } = stateDisplay(shownState(execution));
    const x = (slots - executions.length + index) * STEP;
    const height = barHeight(execution, longest);
    // Hollow bars are stroked; inset them by half the stroke width to keep the same size.
    const [inset, width, drawnHeight] =
      tone === "warn" ? [0.75, WIDTH - 1.5, height - 1.5] : [0, WIDTH, height];
    const bar = `M${x + inset} ${HEIGHT - inset}v${-drawnHeight}h${width}v${drawnHeight}z`;
    paths.set(tone, (paths.get(tone) ?? "") + bar);
  });
  return [...paths];
}

function barHeight(execution: Result, longest: number): number {
  if (execution.state === "failed") return HEIGHT;
  if (execution.duration_ms === null) return 7;
  return Math.round(HEIGHT * (0.3 + 0.6 * Math.sqrt(execution.duration_ms / longest)));
}

/** The strip's label for screen readers: the count of each state, and the latest state. */
export function describeResults(executions: readonly Result[]): string {
  const last = executions.at(-1);
  if (!last) return "No runs yet";
  const counts = new Map<string, number>();
  for (const state of executions.map(shownState)) counts.set(state, (counts.get(state) ?? 0) + 1);
  const parts = [...counts].map(
    ([state, number]) => `${number} ${stateDisplay(state).label.toLowerCase()}`,
  );
  return `Last ${count(executions.length, "run")}: ${parts.join(", ")}; latest: ${stateDisplay(shownState(last)).label.toLowerCase()}`;
}

/** The tooltip of one bar. */
export function describeBar(execution: Result, zone: string): string {
  const parts = [
    stateDisplay(shownState(execution)).label,
    execution.http_status ? String(execution.http_status) : "",
    execution.duration_ms === null ? "" : formatMillis(execution.duration_ms),
    execution.reason_text,
  ];
  return `${parts.filter(Boolean).join(" · ")}\n${exactTime(Date.parse(execution.fire_time), zone)}`;
}
