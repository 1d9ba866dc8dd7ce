import { ActionIcon } from "@mantine/core";
import { IconChevronLeft, IconChevronRight } from "@tabler/icons-react";
import { useState } from "react";
import type { CalendarChangeOut, CalendarContentOut } from "../api/schema";
import { Panel } from "../components/Panel";
import { serverTime } from "../lib/clock";
import { formatDate, WEEK } from "./calendar";
import "./calendars.css";

const DAY_MS = 86_400_000;
const MONTHS = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(" ");

/** A year of a calendar: a picture of its months, and the list of its holidays. */
export function ClosedDays({ calendar }: { calendar: CalendarContentOut }) {
  // In December, the coming year is the one of interest.
  const [year, setYear] = useState(new Date(serverTime.now() + 31 * DAY_MS).getUTCFullYear());
  const days = calendar.days.filter((day) => day.date.startsWith(`${year}-`));
  const step = (by: number, label: string, Icon: typeof IconChevronLeft) => (
    <ActionIcon variant="subtle" color="gray" aria-label={label} onClick={() => setYear(year + by)}>
      <Icon size={16} aria-hidden="true" />
    </ActionIcon>
  );
  return (
    <Panel
      title={`Closed days in ${year}`}
      aside={
        <>
          {step(-1, "Previous year", IconChevronLeft)}
          {step(1, "Next year", IconChevronRight)}
        </>
      }
      flush
    >
      <div className="year" aria-hidden="true">
        {MONTHS.map((name, month) => (
          <div key={name}>
            {name}
            <Month year={year} month={month} weekend={calendar.closed_weekdays} days={days} />
          </div>
        ))}
      </div>
      {calendar.known_until && calendar.known_until < `${year}-12-31` && (
        <div className="year-note tone-warn">
          Holidays are known only until {formatDate(calendar.known_until)}.
        </div>
      )}
      <ul className="rows holidays">
        {joinConsecutive(days).map(({ day, last }) => (
          <li key={day.date}>
            <span className="num nowrap">
              {[...new Set([day.date, last])]
                .map((date) => formatDate(date).slice(0, -5))
                .join(" to ")}
            </span>
            <span className="dim wrap">{day.name}</span>
            {day.open && <span className="end tag">Open</span>}
          </li>
        ))}
      </ul>
    </Panel>
  );
}

/** Joins consecutive days that have the same name and state. */
function joinConsecutive(days: CalendarContentOut["days"]) {
  const ranges: { day: (typeof days)[number]; last: string }[] = [];
  for (const day of days) {
    const range = ranges.at(-1);
    const follows = range && Date.parse(day.date) - Date.parse(range.last) === DAY_MS;
    if (follows && range.day.name === day.name && range.day.open === day.open)
      range.last = day.date;
    else ranges.push({ day, last: day.date });
  }
  return ranges;
}

function Month({
  year,
  month,
  weekend,
  days,
}: {
  year: number;
  month: number;
  weekend: readonly string[];
  days: CalendarContentOut["days"];
}) {
  const length = new Date(Date.UTC(year, month + 1, 0)).getUTCDate();
  return (
    <div className="year-month">
      {Array.from({ length }, (_, index) => {
        const at = new Date(Date.UTC(year, month, index + 1));
        const date = at.toISOString().slice(0, 10);
        const weekday = (at.getUTCDay() + 6) % 7;
        const listed = days.find((day) => day.date === date);
        const usual = weekend.includes(WEEK[weekday] ?? "") ? "weekend" : "open";
        return (
          <span
            key={date}
            style={{ gridColumn: weekday + 1 }}
            data-day={listed ? (listed.open ? "opened" : "holiday") : usual}
            data-tip={[formatDate(date), listed?.name].filter(Boolean).join(": ")}
          />
        );
      })}
    </div>
  );
}

/** What a change does to the runs of the coming year. */
export function RunChanges({ change }: { change: CalendarChangeOut }) {
  const { findings } = change.rehearsal;
  if (findings.length === 0) return <div className="dim">No run changes in the coming year.</div>;
  return (
    <ul className="run-changes">
      {findings.map(({ text }) => (
        <li key={text}>{text}</li>
      ))}
    </ul>
  );
}
