import type { ScheduleIn, ScopeOut, Severity, SilenceIn, SilenceOut } from "../api/schema";
import {
  ANY_DAY,
  DAY_FIELDS,
  type DaysForm,
  daysForm,
  daysFrom,
  describeDayFields,
} from "../calendars/days";
import type { Resource } from "../forms";
import { serverTime } from "../lib/clock";
import { fromCron, toCron, WEEKDAYS } from "../lib/cron";
import type { FieldError } from "../lib/fields";
import { compactTime, dateOf, fromWallTime, LOCAL_ZONE, parseDuration } from "../lib/time";
import { joinList, MATCH_ALL, scopeFrom } from "./scope";

const HOUR = 3_600_000;
const DAY = 24 * HOUR;
const EVERY_DAY = [1, 2, 3, 4, 5, 6, 0];

export interface SilenceForm {
  name: string;
  when: ScopeOut;
  /** Whether the user has chosen that an empty scope covers everything. */
  everything: boolean;
  /** `hours` is a daily time range on selected weekdays; `cron` is any other recurring schedule. */
  kind: "once" | "hours" | "cron";
  /** How a one-time silence ends: an hour after its start, at `ends_at`, or never. */
  lasts: "hour" | "until" | "forever";
  starts_at: string;
  ends_at: string;
  days: number[];
  from: string;
  to: string;
  timezone: string;
  cron: string;
  duration: string;
  dayFields: DaysForm;
  /** The schedule's remaining fields, which are preserved when saving. */
  rest: Record<string, unknown>;
  passes: Severity | "";
  reason: string;
  enabled: boolean;
}

export function newSilence(timezone: string): SilenceForm {
  return {
    name: "",
    when: MATCH_ALL,
    everything: false,
    kind: "once",
    lasts: "hour",
    starts_at: "",
    ends_at: "",
    days: EVERY_DAY,
    from: "22:00",
    to: "06:00",
    timezone,
    cron: "0 22 * * *",
    duration: "8h",
    dayFields: ANY_DAY,
    rest: {},
    passes: "",
    reason: "",
    enabled: true,
  };
}

export function silenceFormOf(silence: SilenceOut, zone: string): SilenceForm {
  const { recurring } = silence;
  const form: SilenceForm = {
    ...newSilence(recurring?.timezone ?? zone),
    name: silence.name,
    when: silence.when,
    everything: scopeFrom(silence.when) === null,
    lasts: silence.ends_at ? "until" : recurring ? "hour" : "forever",
    starts_at: silence.starts_at ?? "",
    ends_at: silence.ends_at ?? "",
    passes: silence.passes ?? "",
    reason: silence.reason,
    enabled: silence.enabled,
  };
  if (!recurring) return form;
  const { cron, timezone: _, description: _description, ...rest } = recurring;
  for (const field of DAY_FIELDS) delete rest[field];
  const duration = silence.duration ?? "";
  const hours = parseQuietHours(cron, duration);
  return {
    ...form,
    kind: hours ? "hours" : "cron",
    ...hours,
    cron: cron ?? "",
    duration,
    dayFields: daysForm(recurring),
    rest,
  };
}

/** Converts a daily or weekly schedule to weekdays and a time range; `null` if it does not fit. */
function parseQuietHours(
  cron: string | undefined,
  duration: string,
): Pick<SilenceForm, "days" | "from" | "to"> | null {
  const simple = cron ? fromCron(cron) : null;
  const durationMs = parseDuration(duration);
  if ((simple?.kind !== "daily" && simple?.kind !== "weekly") || !(durationMs <= DAY)) return null;
  const from = simple.hour * 60 + simple.minute;
  return {
    days: simple.kind === "weekly" ? simple.days : EVERY_DAY,
    from: formatTimeOfDay(from),
    to: formatTimeOfDay(from + durationMs / 60_000),
  };
}

function formatTimeOfDay(minutes: number): string {
  const pad = (value: number) => String(value).padStart(2, "0");
  return `${pad(Math.floor(minutes / 60) % 24)}:${pad(minutes % 60)}`;
}

/** The time from one `HH:MM` to the next. Equal times are 24 hours apart. */
function msBetween(from: string, to: string): number {
  const minutes = (text: string) => {
    const [hours = 0, rest = 0] = text.split(":").map(Number);
    return hours * 60 + rest;
  };
  return ((minutes(to) - minutes(from) + 1_440) % 1_440 || 1_440) * 60_000;
}

/** Whether the silence recurs by dates, and so can follow a calendar. */
export function hasDays({ kind, cron, rest }: SilenceForm): boolean {
  return kind === "hours" || (kind === "cron" && !(rest.every && !cron.trim()));
}

/** The schedule on which a recurring silence starts; `null` for a one-time silence. */
export function recurringOf(form: SilenceForm): ScheduleIn | null {
  if (form.kind === "once") return null;
  const { timezone } = form;
  const rest = {
    ...form.rest,
    ...(hasDays(form) && daysFrom(form.dayFields)),
  } as SilenceForm["rest"];
  if (form.kind === "cron" && !form.cron.trim()) return { ...rest, timezone } as ScheduleIn;
  const { every: _every, anchor: _anchor, oncalendar: _oncalendar, ...common } = rest;
  if (form.kind === "cron") return { ...common, cron: form.cron.trim(), timezone };
  const [hour = 0, minute = 0] = form.from.split(":").map(Number);
  return { ...common, cron: toCron({ kind: "weekly", days: form.days, hour, minute }), timezone };
}

export function silenceDurationMs(form: SilenceForm): number {
  return form.kind === "hours" ? msBetween(form.from, form.to) : parseDuration(form.duration);
}

/** Whether the form says neither what to silence, nor that it is everything. */
export function lacksScope({ when, everything }: SilenceForm): boolean {
  return !everything && scopeFrom(when) === null;
}

/** The end of the silence if it is saved at `now`. It is empty if there is none. */
function endOf({ kind, lasts, starts_at, ends_at }: SilenceForm, now: number): string {
  if (kind !== "once" || lasts === "until") return ends_at;
  if (lasts === "forever") return "";
  return new Date(Math.max(now, Date.parse(starts_at) || now) + HOUR).toISOString();
}

export function silenceFrom(form: SilenceForm, errors: FieldError[] = []): SilenceIn {
  const once = form.kind === "once";
  if (lacksScope(form)) {
    errors.push({ field: "when.kinds", message: "enter a tag or a name, or choose Everything" });
  }
  if (once && form.lasts === "until" && !form.ends_at) {
    errors.push({ field: "ends_at", message: "enter a date and time, or choose No end" });
  }
  return {
    name: form.name.trim(),
    when: scopeFrom(form.when),
    starts_at: form.starts_at || null,
    ends_at: endOf(form, serverTime.now()) || null,
    recurring: recurringOf(form),
    duration: once
      ? null
      : form.kind === "hours"
        ? `${silenceDurationMs(form) / 60_000}m`
        : form.duration.trim() || null,
    passes: form.passes || null,
    reason: form.reason.trim(),
    enabled: form.enabled,
  };
}

export const SILENCE: Resource<SilenceForm, SilenceOut> = {
  noun: "silence",
  path: "/silences",
  queryKey: ["silences", "incidents"],
  readOnly: ["active", "until", "next_at", "quick"],
  toForm: (silence) => silenceFormOf(silence, LOCAL_ZONE),
  toBody: silenceFrom,
  deletion: "Alerts resume, and the silence is removed from the history.",
};

/** Describes when a silence applies: `every day from 22:00 to 06:00`, `until Sat 08:00`. */
export function describeSilenceTimes(form: SilenceForm, zone: string, now: number): string {
  const begins = Date.parse(form.starts_at);
  const ends = Date.parse(endOf(form, now));
  const bounds = (
    ends <= now
      ? [`ended ${compactTime(ends, zone, now)}`]
      : [
          ...(begins > now ? [`starting ${compactTime(begins, zone, now)}`] : []),
          ...(ends > now ? [`until ${compactTime(ends, zone, now)}`] : []),
        ]
  ).join(", ");
  if (form.kind === "once") return bounds || "indefinitely";
  const otherZone = form.timezone === zone ? "" : form.timezone;
  const days = hasDays(form) ? describeDayFields(form.dayFields) : "";
  return [describeRecurrence(form), days, otherZone, bounds].filter(Boolean).join(", ");
}

function describeRecurrence({ kind, cron, rest, duration, days, from, to }: SilenceForm): string {
  if (kind === "hours") {
    return `${describeDays(days)} from ${from} ${from === to ? "for 24 hours" : `to ${to}`}`;
  }
  if (!cron && rest.every) return `every ${rest.every} for ${duration}`;
  return `for ${duration} on the schedule ${cron || rest.oncalendar || "…"}`;
}

function describeDays(days: readonly number[]): string {
  const chosen = EVERY_DAY.filter((day) => days.includes(day));
  if (chosen.length === 7) return "every day";
  if (chosen.join() === "1,2,3,4,5") return "Mon to Fri";
  return joinList(
    chosen.map((day) => WEEKDAYS[day] as string),
    "and",
  );
}

/** The next 08:00 that is at least an hour away. */
export function nextMorning(now: number, zone: string): number {
  const today = fromWallTime(`${dateOf(now, zone)}T08:00`, zone);
  if (today - now >= HOUR) return today;
  return fromWallTime(`${dateOf(today + DAY + 2 * HOUR, zone)}T08:00`, zone);
}

/** Generates a name from the first subject and the UTC time: `import-2026-12-24-0900`. */
export function silenceName(subjects: readonly { name: string }[], now: number): string {
  const stamp = new Date(now).toISOString().slice(0, 16).replace("T", "-").replace(":", "");
  const first = (subjects[0]?.name ?? "silence").toLowerCase().replace(/[^a-z0-9._-]+/g, "-");
  return `${first.replace(/^[^a-z0-9]+/, "").slice(0, 80) || "silence"}-${stamp}`;
}
