import type { Health, MonitorOut } from "../api/schema";
import type { Tone } from "../lib/labels";
import { formatPhrase } from "../lib/phrase";
import { formatDuration } from "../lib/time";

export const HEALTHS: readonly Health[] = ["down", "unknown", "late", "new", "paused", "up"];

/** The tone of a health. One that only a newer server knows is quiet. */
export function healthTone(health: string): Tone {
  const tones: Record<Health, Tone> = {
    down: "bad",
    late: "warn",
    unknown: "warn",
    new: "busy",
    paused: "quiet",
    up: "good",
  };
  return tones[health as Health] ?? "quiet";
}

/** A monitor's health in the server's words. A pause is followed by a problem that it has kept. */
export function describeHealth({ health, condition }: MonitorOut, zone: string, now: number) {
  const kept = health === "paused" && condition?.summary;
  return [formatPhrase(condition?.phrase, zone, now), kept].filter(Boolean).join(" · ");
}

/** What the row and the page of a monitor without a schedule say. It is no warning. */
export const MISSES_UNNOTICED = "A missed run cannot be noticed";

/**
 * ` · for 38m`: the time between two changes of health. Empty if it is unknown: the server records
 * a report that is older than the previous change 1 ms after that change.
 */
export function durationSuffix(ms: number): string {
  return ms <= 1 ? "" : ` · for ${ms < 1_000 ? "under 1s" : formatDuration(ms)}`;
}
