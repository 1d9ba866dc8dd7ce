import { useSyncExternalStore } from "react";
import { onTick, serverTime } from "../lib/clock";
import { useZone } from "../lib/prefs";
import { relativeTime, shortTime } from "../lib/time";

/** Calls `read` every second, and renders again only when its result changes. */
export function useTicking<T extends string | number | boolean>(read: () => T): T {
  return useSyncExternalStore(onTick, read, read);
}

/** The server's time, to the second. */
export function useNow(): number {
  return useTicking(() => Math.floor(serverTime.now() / 1_000) * 1_000);
}

/** A relative time, such as `5m ago`, with the exact time as its tooltip. */
export function RelTime({ at, none = "–" }: { at: string | null | undefined; none?: string }) {
  const instant = at ? Date.parse(at) : Number.NaN;
  const text = useTicking(() =>
    Number.isNaN(instant) ? none : relativeTime(instant, serverTime.now()),
  );
  if (Number.isNaN(instant)) return <span className="dim">{none}</span>;
  return (
    <time dateTime={at ?? undefined} className="nowrap" data-at={instant}>
      {text}
    </time>
  );
}

/** A time of day, with the date unless it is today, and the exact time as its tooltip. */
export function ClockTime({ at }: { at: string }) {
  const zone = useZone();
  const instant = Date.parse(at);
  const text = useTicking(() => shortTime(instant, zone, serverTime.now()));
  return (
    <time dateTime={at} className="nowrap" data-at={instant}>
      {text}
    </time>
  );
}
