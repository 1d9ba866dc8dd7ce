import { Skeleton } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { calendarQuery } from "../api/queries";
import type { CalendarDayOut } from "../api/schema";
import { hrefOf } from "../lib/namespace";
import { jobPath } from "../lib/paths";
import { useZone } from "../lib/prefs";
import { fromWallTime } from "../lib/time";
import { ErrorNote } from "./ErrorNote";
import { ScrollX } from "./ScrollX";
import { useLinks } from "./useLinks";

const DAYS = 84;

/** A job's calendar heatmap: one column per week, each day coloured by its worst result. */
export function Heatmap({ job, created }: { job: string; created: string }) {
  const zone = useZone();
  const onLinkClick = useLinks();
  const calendar = useQuery(calendarQuery(job, DAYS, zone));
  if (calendar.error) return <ErrorNote error={calendar.error} />;
  if (!calendar.data) return <Skeleton height={110} />;
  const days = calendar.data.items;
  const historySince = Math.max(Date.parse(calendar.data.history_since), Date.parse(created));
  const successesSince = Date.parse(calendar.data.successes_since);
  const firstWeekday = new Date(`${days[0]?.date}T00:00:00Z`).getUTCDay();
  // Weeks begin on Monday.
  const leadingBlanks = (firstWeekday + 6) % 7;
  return (
    <>
      <ScrollX label="Daily results">
        {/* biome-ignore lint/a11y/noStaticElementInteractions: handles clicks on the links inside */}
        {/* biome-ignore lint/a11y/useKeyWithClickEvents: Enter on a link fires a click */}
        <div className="heat" style={{ width: "max-content" }} onClick={onLinkClick}>
          {Array.from({ length: leadingBlanks }, (_, index) => (
            <span key={index} />
          ))}
          {days.map((day) => (
            <DayCell
              key={day.date}
              day={day}
              job={job}
              zone={zone}
              historySince={historySince}
              successesSince={successesSince}
            />
          ))}
        </div>
      </ScrollX>
      <div className="legend" style={{ marginTop: 8 }}>
        <span>
          <i className="heat-cell" style={{ width: 9, height: 9 }} /> no runs
        </span>
        <span>
          <i className="heat-cell unknown" style={{ width: 9, height: 9 }} /> no history
        </span>
        <span>
          <i style={{ background: "var(--good-fill)" }} /> all succeeded
        </span>
        <span>
          <i style={{ boxShadow: "inset 0 0 0 2px var(--warn-fill)" }} /> some skipped
        </span>
        <span>
          <i style={{ background: "var(--bad-fill)" }} /> some failed
        </span>
      </div>
    </>
  );
}

function DayCell({
  day,
  job,
  zone,
  historySince,
  successesSince,
}: {
  day: CalendarDayOut;
  job: string;
  zone: string;
  /** The time from which the job's history is complete. */
  historySince: number;
  /** The time before which its successes may have been deleted. */
  successesSince: number;
}) {
  const since = fromWallTime(`${day.date}T00:00:00`, zone);
  const next = new Date(Date.parse(`${day.date}T00:00:00Z`) + 86_400_000)
    .toISOString()
    .slice(0, 10);
  const until = fromWallTime(`${next}T00:00:00`, zone);
  const query = new URLSearchParams({
    tab: "history",
    since: new Date(since).toISOString(),
    until: new Date(until).toISOString(),
  });
  const ended = day.succeeded + day.failed;
  const summary = summarizeDay(day);
  const noHistory = until <= historySince;
  const partial = !noHistory && Math.max(since, historySince) < successesSince;
  const unknown = !summary && (noHistory || partial);
  const label = partial
    ? `${summary || "no failures"}; successes were deleted`
    : summary || (noHistory ? "no history" : "no runs");
  return (
    <a
      className={unknown ? "heat-cell unknown" : "heat-cell"}
      href={hrefOf(`${jobPath({ id: job })}?${query}`)}
      tabIndex={-1}
      data-tip={`${day.date}\n${label}`}
      style={cellStyle(day, ended)}
    >
      <span className="sr-only">
        {day.date}: {label}
      </span>
    </a>
  );
}

function cellStyle(day: CalendarDayOut, ended: number) {
  if (day.any_failed) {
    const share = ended ? Math.max(0.35, day.failed / ended) : 1;
    return {
      background: `color-mix(in srgb, var(--bad-fill) ${Math.round(40 + share * 60)}%, var(--good-fill))`,
    };
  }
  if (day.skipped || day.cancelled) {
    return {
      background: day.succeeded
        ? "color-mix(in srgb, var(--good-fill) 55%, transparent)"
        : "transparent",
      boxShadow: "inset 0 0 0 2px var(--warn-fill)",
    };
  }
  return day.succeeded ? { background: "var(--good-fill)" } : undefined;
}

function summarizeDay(day: CalendarDayOut): string {
  const parts = [
    [day.succeeded, "succeeded"],
    [day.failed, "failed"],
    [day.skipped, "skipped"],
    [day.cancelled, "cancelled"],
    [day.live, "in progress"],
  ].filter(([number]) => number) as [number, string][];
  const text = parts.map(([number, word]) => `${number} ${word}`).join(", ");
  return day.more
    ? `latest 100: ${text}${day.any_failed && !day.failed ? "; earlier runs also had failures" : ""}`
    : text;
}
