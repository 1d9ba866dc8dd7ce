import type { BandOut } from "../api/schema";
import { clockTime, compactTime, dateOf } from "./time";

/** `Thu 02:55 to 05:20`, `since 14:03`. */
export function formatBandTimes(
  band: Pick<BandOut, "since" | "until">,
  zone: string,
  now: number,
): string {
  const since = Date.parse(band.since);
  const start = compactTime(since, zone, now);
  if (band.until === null) return `since ${start}`;
  const until = Date.parse(band.until);
  if (compactTime(until, zone, now) === start) return `at ${start}`;
  const sameDay = dateOf(since, zone) === dateOf(until, zone);
  return `${start} to ${sameDay ? clockTime(until, zone, false) : compactTime(until, zone, now)}`;
}

/** Describes an outage, pause or silence: `Tocsin was down from Thu 02:55 to 05:20`. */
export function describeBand(band: BandOut, zone: string, now: number): string {
  const when = formatBandTimes(band, zone, now);
  if (band.kind === "outage")
    return `Tocsin was down ${when.includes(" to ") ? "from " : ""}${when}`;
  if (band.kind === "pause") return `Paused${band.by ? ` by ${band.by}` : ""}, ${when}`;
  const reason = band.reason || band.name;
  return `Silenced, ${when}${reason ? `: ${reason}` : ""}`;
}

/** The bands that began at or after `older` and before `newer`. */
export function beganBetween(
  bands: readonly BandOut[],
  newer: number,
  older: number,
): readonly BandOut[] {
  const found = bands.filter((band) => {
    const since = Date.parse(band.since);
    return since >= older && since < newer;
  });
  return found.length ? found : NO_BANDS;
}

/** A shared empty array, so that memoized rows without bands do not render again. */
export const NO_BANDS: readonly BandOut[] = [];
