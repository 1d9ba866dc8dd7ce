import { DAY, dateOf, formatDay, fromWallTime } from "../lib/time";

export interface PausePreset {
  label: string;
  /** `null` for an indefinite pause. */
  until: string | null;
}

const HOUR = DAY / 24;

/** The choices for the end of a pause. */
export function pausePresets(now: number, zone: string): PausePreset[] {
  const morning = (days: number) => fromWallTime(`${dateOf(now + days * DAY, zone)}T08:00`, zone);
  const monday = [1, 2, 3, 4, 5, 6, 7].find((days) =>
    formatDay(now + days * DAY, zone).startsWith("Mon"),
  );
  const at = (instant: number) => new Date(instant).toISOString();
  return [
    { label: "For 1 hour", until: at(now + HOUR) },
    { label: "Until tomorrow, 08:00", until: at(morning(1)) },
    // On a Sunday, tomorrow is Monday.
    ...(monday && monday > 1 ? [{ label: "Until Monday, 08:00", until: at(morning(monday)) }] : []),
    { label: "Until resumed", until: null },
  ];
}
