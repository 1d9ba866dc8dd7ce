export const SECOND = 1_000;
export const MINUTE = 60 * SECOND;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;
/** The average length of a Gregorian year. */
const YEAR = 365.2425 * DAY;
const MONTH = YEAR / 12;

export const LOCAL_ZONE = Intl.DateTimeFormat().resolvedOptions().timeZone || "UTC";

const formats = new Map<string, Intl.DateTimeFormat>();

function cachedFormatter(zone: string, kind: string, options: Intl.DateTimeFormatOptions) {
  const key = `${zone}|${kind}`;
  let found = formats.get(key);
  if (!found) {
    found = new Intl.DateTimeFormat("en-CA", { timeZone: zone, hourCycle: "h23", ...options });
    formats.set(key, found);
  }
  return found;
}

/** Formatting is slow, and a page needs the parts of each time several times in each render. */
const knownParts = new Map<string, Record<string, string>>();
const MAX_KNOWN_PARTS = 2_000;

function dateParts(at: number, zone: string): Record<string, string> {
  const key = `${zone}|${Math.floor(at / SECOND)}`;
  const known = knownParts.get(key);
  if (known) return known;
  const found = cachedFormatter(zone, "parts", {
    year: "numeric",
    month: "2-digit",
    day: "2-digit",
    hour: "2-digit",
    minute: "2-digit",
    second: "2-digit",
    weekday: "short",
  }).formatToParts(at);
  const parts = Object.fromEntries(found.map((part) => [part.type, part.value]));
  if (knownParts.size >= MAX_KNOWN_PARTS) knownParts.clear();
  knownParts.set(key, parts);
  return parts;
}

/** `2026-11-27 14:03:05 UTC+1`, with milliseconds unless they are zero. */
export function exactTime(at: number, zone: string): string {
  const p = dateParts(at, zone);
  const ms = Math.floor(at) % SECOND;
  const fraction = ms ? `.${String(ms).padStart(3, "0")}` : "";
  return `${p.year}-${p.month}-${p.day} ${p.hour}:${p.minute}:${p.second}${fraction} ${offsetName(at, zone)}`;
}

/** `14:03:05`. */
export function clockTime(at: number, zone: string, seconds = true): string {
  const p = dateParts(at, zone);
  return `${p.hour}:${p.minute}${seconds ? `:${p.second}` : ""}`;
}

/** `Fri 27 Nov`. */
export function formatDay(at: number, zone: string): string {
  const month = cachedFormatter(zone, "month", { month: "short" }).format(at).replace(".", "");
  const p = dateParts(at, zone);
  return `${p.weekday?.replace(".", "")} ${Number(p.day)} ${month}`;
}

/** `2026-11-27`, the local date. */
export function dateOf(at: number, zone: string): string {
  const p = dateParts(at, zone);
  return `${p.year}-${p.month}-${p.day}`;
}

/** `14:03:05` for today, `Fri 27 Nov, 14:03` for other days, and `9 Mar 2024, 14:03` for far ones. */
export function shortTime(at: number, zone: string, now: number): string {
  if (dateOf(at, zone) === dateOf(now, zone)) return clockTime(at, zone);
  const [weekday, ...date] = formatDay(at, zone).split(" ");
  const isFar = Math.abs(now - at) > YEAR / 2;
  const day = isFar ? [...date, dateParts(at, zone).year] : [weekday, ...date];
  return `${day.join(" ")}, ${clockTime(at, zone, false)}`;
}

/** `3m`, `2h 5m`, `4d 3h`, `5mo`, `4y 1mo`: at most two units, rounded down. */
export function formatDuration(ms: number): string {
  const abs = Math.abs(ms);
  if (abs < MINUTE) return `${Math.floor(abs / SECOND)}s`;
  if (abs < HOUR) {
    const seconds = Math.floor((abs % MINUTE) / SECOND);
    return abs < 10 * MINUTE && seconds
      ? `${Math.floor(abs / MINUTE)}m ${seconds}s`
      : `${Math.floor(abs / MINUTE)}m`;
  }
  if (abs < DAY) {
    const minutes = Math.floor((abs % HOUR) / MINUTE);
    return minutes ? `${Math.floor(abs / HOUR)}h ${minutes}m` : `${Math.floor(abs / HOUR)}h`;
  }
  const hours = Math.floor((abs % DAY) / HOUR);
  const days = Math.floor(abs / DAY);
  if (days < 90) return hours && days < 14 ? `${days}d ${hours}h` : `${days}d`;
  // Add a day, so that a calendar year, which can be shorter than the average, counts as `1y`.
  const months = Math.floor((abs + DAY) / MONTH);
  if (months < 12) return `${months}mo`;
  const rest = months % 12;
  return rest && months < 120
    ? `${Math.floor(months / 12)}y ${rest}mo`
    : `${Math.floor(months / 12)}y`;
}

/** `in 3m`, `2h 5m ago`, `now`. */
export function relativeTime(at: number, now: number): string {
  const remaining = at - now;
  if (Math.abs(remaining) < SECOND) return "now";
  return remaining > 0 ? `in ${formatDuration(remaining)}` : `${formatDuration(remaining)} ago`;
}

/** Formats a measured duration: `0.8 ms`, `12 ms`, `1.25 s`, `2m 3s`. */
export function formatMillis(ms: number | null | undefined): string {
  if (ms === null || ms === undefined) return "–";
  if (ms < 10) return `${ms.toFixed(1)} ms`;
  if (ms < 1_000) return `${Math.round(ms)} ms`;
  if (ms < MINUTE) return `${(ms / SECOND).toFixed(ms < 10_000 ? 2 : 1)} s`;
  return formatDuration(ms);
}

/** Parses an API duration (`1h30m`, `500ms`) into milliseconds; NaN if it is invalid. */
export function parseDuration(text: string): number {
  const trimmed = text.trim();
  if (/^\d+(\.\d+)?$/.test(trimmed)) return Number(trimmed) * SECOND;
  const units: Record<string, number> = {
    ms: 1,
    s: SECOND,
    m: MINUTE,
    h: HOUR,
    d: DAY,
    w: 7 * DAY,
  };
  let rest = trimmed;
  let sum = 0;
  while (rest) {
    const found = /^(\d+(?:\.\d+)?) *(ms|[smhdw])(?:(?:ec|econd|in|inute|r|our|ay|eek)s?)?\s*/.exec(
      rest,
    );
    if (!found) return Number.NaN;
    sum += Number(found[1]) * (units[found[2] as string] as number);
    rest = rest.slice(found[0].length);
  }
  return trimmed ? sum : Number.NaN;
}

/** For `<input type="datetime-local">`: the wall time in a zone. */
export function toWallTime(at: number, zone: string): string {
  const p = dateParts(at, zone);
  return `${p.year?.padStart(4, "0")}-${p.month}-${p.day}T${p.hour}:${p.minute}:${p.second}`;
}

/** Converts a wall time in a zone to a timestamp; NaN if it is invalid. */
export function fromWallTime(wall: string, zone: string): number {
  const asUtc = Date.parse(`${wall.length === 16 ? `${wall}:00` : wall}Z`);
  if (Number.isNaN(asUtc)) return Number.NaN;
  // Iterate twice, because the first estimate may be on the other side of a DST transition.
  let at = asUtc;
  for (let round = 0; round < 2 && !Number.isNaN(at); round += 1) at = asUtc - zoneOffset(at, zone);
  return at;
}

/** The instant that has the same wall time in the zone `to` as `instant` has in `from`. */
export function withSameWallTime(instant: string, from: string, to: string): string {
  const at = Date.parse(instant);
  const moved = Number.isNaN(at) ? at : fromWallTime(toWallTime(at, from), to);
  return Number.isNaN(moved) ? instant : new Date(moved).toISOString();
}

/** How far a zone's wall time is ahead of UTC, in milliseconds. */
export function zoneOffset(at: number, zone: string): number {
  const second = Math.floor(at / SECOND) * SECOND;
  return Date.parse(`${toWallTime(second, zone)}Z`) - second;
}

/** `UTC+1`, `UTC−3:30`. */
export function offsetName(at: number, zone: string): string {
  const minutes = zoneOffset(at, zone) / MINUTE;
  if (minutes === 0) return "UTC";
  const abs = Math.abs(minutes);
  const rest = abs % 60;
  return `UTC${minutes < 0 ? "−" : "+"}${Math.floor(abs / 60)}${rest ? `:${String(rest).padStart(2, "0")}` : ""}`;
}

/** `14:03` for today, `Thu 01:30` within six days, and `3 Dec 01:30` otherwise. */
export function compactTime(at: number, zone: string, now: number): string {
  const clock = clockTime(at, zone, false);
  if (dateOf(at, zone) === dateOf(now, zone)) return clock;
  const [weekday, day, month] = formatDay(at, zone).split(" ");
  return Math.abs(now - at) < 6 * DAY ? `${weekday} ${clock}` : `${day} ${month} ${clock}`;
}
