import type { ScheduleOut } from "../api/schema";
import { omitUndefined, optionalNumber } from "../lib/fields";

/** The inputs for a schedule's `calendar`, `when_closed`, `business_day` and `repeat`. */
export interface DaysForm {
  calendar: string;
  /** `monthly` stands for `business_day`, which excludes `when_closed`. */
  rule: "" | "skip" | "next" | "previous" | "monthly";
  business_day: string;
  unit: "" | "days" | "weeks";
  count: string;
  from: string;
}

export const ANY_DAY: DaysForm = {
  calendar: "",
  rule: "",
  business_day: "-1",
  unit: "",
  count: "2",
  from: "",
};

export const DAY_FIELDS = ["calendar", "when_closed", "business_day", "repeat"] as const;

export function daysForm({ calendar, when_closed, business_day, repeat }: ScheduleOut): DaysForm {
  return {
    calendar: calendar ?? "",
    rule: business_day ? "monthly" : (when_closed ?? ""),
    business_day: String(business_day ?? ANY_DAY.business_day),
    unit: repeat ? (repeat.weeks ? "weeks" : "days") : "",
    count: String(repeat?.weeks ?? repeat?.days ?? ANY_DAY.count),
    from: repeat?.from ?? "",
  };
}

/** It holds without a calendar too, so that the schedule is refused instead of running daily. */
export function isMonthly({ rule }: DaysForm): boolean {
  return rule === "monthly";
}

/** The schedule fields that are in use. */
export function daysFrom(form: DaysForm) {
  const calendar = form.calendar.trim() || undefined;
  if (isMonthly(form)) return { calendar, business_day: optionalNumber(form.business_day) ?? 0 };
  return omitUndefined({
    calendar,
    when_closed: (calendar && form.rule) || undefined,
    repeat: form.unit ? { [form.unit]: optionalNumber(form.count), from: form.from } : undefined,
  });
}

/** A short description for places that have none from the server: `calendar office`. */
export function describeDayFields(form: DaysForm): string {
  const calendar = form.calendar.trim();
  const repeat = form.unit && !isMonthly(form) && `every ${form.count} ${form.unit}`;
  return [repeat, calendar && `following the calendar ${calendar}`].filter(Boolean).join(", ");
}
