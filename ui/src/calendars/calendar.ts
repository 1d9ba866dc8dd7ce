import { keepPreviousData, queryOptions } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";
import type { BusinessCalendarOut, CalendarContentOut } from "../api/schema";
import type { Resource } from "../forms";
import { optionalText } from "../lib/fields";

export const WEEK = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"] as const;

export const calendarPage = (name: string) => `/calendars/${encodeURIComponent(name)}`;

export const calendarsQuery = queryOptions({
  queryKey: ["calendars"],
  queryFn: () => unwrap(api.GET("/api/v1/calendars")),
});

export function rehearseCalendar(name: string, body: object) {
  return unwrap(
    api.POST("/api/v1/calendars/{name}/rehearse", { params: { path: { name } }, body }),
  );
}

export function refreshCalendar(name: string, dryRun: boolean) {
  const params = { path: { name }, query: { dry_run: dryRun } };
  return unwrap(api.POST("/api/v1/calendars/{name}/refresh", { params }));
}

/** What saving a definition, given as JSON text, would change. */
export const calendarChangeQuery = (name: string, definition: string) =>
  queryOptions({
    queryKey: ["calendars", name, "rehearsal", definition],
    queryFn: () => rehearseCalendar(name, JSON.parse(definition) as object),
    retry: false,
    placeholderData: keepPreviousData,
  });

export const NEW_CALENDAR = {
  name: "",
  description: "",
  source: "country" as "country" | "market" | "none",
  country: "",
  region: "",
  market: "",
  /** `null` for the default. */
  weekend: null as string[] | null,
  closed: "",
  open: "",
  until: "",
};

export type CalendarForm = typeof NEW_CALENDAR;

export function linesOf(text: string): string[] {
  return text
    .split("\n")
    .map((line) => line.trim())
    .filter(Boolean);
}

/** The definition without the fields that have no effect on days. */
export function datesFrom(form: CalendarForm) {
  const code = (source: string, text: string) =>
    form.source === source ? optionalText(text) : undefined;
  return {
    country: code("country", form.country),
    region: code("country", form.region),
    market: code("market", form.market),
    weekend: form.weekend,
    closed: linesOf(form.closed),
    open: linesOf(form.open),
    until: optionalText(form.until),
  };
}

export const CALENDAR: Resource<CalendarForm, BusinessCalendarOut> = {
  noun: "calendar",
  path: "/calendars",
  queryKey: ["calendars", "preview", "jobs", "job", "monitors", "silences"],
  readOnly: ["closed_weekdays", "days", "known_until", "library"],
  toForm: (calendar) => ({
    name: calendar.name,
    description: calendar.description,
    source: calendar.country ? "country" : calendar.market ? "market" : "none",
    country: calendar.country ?? "",
    region: calendar.region ?? "",
    market: calendar.market ?? "",
    weekend: calendar.weekend,
    closed: calendar.closed.join("\n"),
    open: calendar.open.join("\n"),
    until: calendar.until ?? "",
  }),
  toBody: (form) => ({ name: form.name.trim(), description: form.description, ...datesFrom(form) }),
  deletion: "A calendar can be deleted only if no job, monitor or silence uses it.",
};

/** Where a calendar's dates come from: `DE (BY), 2 entries`. */
export function describeSource({ country, region, market, closed, open }: CalendarContentOut) {
  const count = closed.length + open.length;
  const place = region ? `${country} (${region})` : (country ?? market);
  const entries = count && `${count} ${count === 1 ? "entry" : "entries"}`;
  return [place?.toUpperCase(), entries].filter(Boolean).join(", ") || "No holidays";
}

/** Formats `2027-01-04` as `Mon 4 Jan 2027`. */
export function formatDate(date: string): string {
  const [weekday, day, month, year] = new Date(date).toUTCString().split(/,? /);
  return `${weekday} ${Number(day)} ${month} ${year}`;
}

/** Decodes a file from UTF-16 with a byte-order mark, from UTF-8, or else as Windows saves text. */
export function decodeFile(bytes: Uint8Array): string {
  const encoding = { 255: "utf-16le", 254: "utf-16be" }[bytes[0] ?? 0] ?? "utf-8";
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    return new TextDecoder("windows-1252").decode(bytes);
  }
}
