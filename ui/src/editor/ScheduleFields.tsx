import { Textarea, TextInput } from "@mantine/core";
import type { ReactNode } from "react";
import { BusinessDayCalendar } from "../calendars/BusinessDayCalendar";
import { DayFields } from "../calendars/DayFields";
import { InstantInput } from "../components/DateInput";
import { DurationInput } from "../forms/DurationInput";
import { Advanced } from "../forms/inputs";
import { fromCron, namesDates } from "../lib/cron";
import { errorsAt, type JobForm, type ScheduleKind } from "../lib/form";
import { withSameWallTime } from "../lib/time";
import { CronBuilder, cronForDays, isOnBusinessDay } from "./CronBuilder";
import { KindChoice } from "./KindChoice";
import { ZoneSelect } from "./ZoneSelect";

type Errors = readonly { field: string; message: string }[];
type Schedule = JobForm["schedule"];

/** The help texts differ between jobs and monitors. */
const HELP_TEXTS = {
  job: {
    once: "The job runs once and is then completed.",
    every: "Such as 30s, 15m, 1h30m or 2d.",
    jitter: "Maximum random delay.",
    starts: "No runs before this time.",
    ends: "No runs after this time.",
  },
  monitor: {
    once: "One run is expected.",
    every: "Such as 15m, 1h30m or 2d, from one report to the next.",
    jitter: "Maximum random delay.",
    starts: "No runs are expected earlier.",
    ends: "No runs are expected later.",
  },
} as const;

const JOB_ONLY_KINDS = [
  { value: "after", label: "After another job" },
  { value: "on_demand", label: "None" },
];

export function ScheduleFields({
  subject = "job",
  value,
  onChange,
  errors,
  parents,
}: {
  subject?: keyof typeof HELP_TEXTS;
  value: Schedule;
  onChange: (change: Partial<Schedule>) => void;
  errors: Errors;
  /** The inputs of a job that follows another. */
  parents?: ReactNode;
}) {
  const help = HELP_TEXTS[subject];
  const follows = value.kind === "after";
  const onBusinessDay = value.kind === "simple" && isOnBusinessDay(value);
  const scheduleError = errors.find((error) => error.field === "schedule");
  const limits = ["jitter", "starts_at", "ends_at", "anchor"] as const;
  const hasLimits = limits.some((name) => value[name] || errorsAt(errors, `schedule.${name}`));
  return (
    <>
      <KindChoice<string>
        value={value.kind}
        onChange={(kind) => {
          const next = kind as ScheduleKind;
          // If the builder cannot represent the expression, reset it to daily at 09:00.
          if (next === "simple" && !fromCron(value.cron)) {
            onChange({ kind: next, cron: "0 9 * * *" });
          } else if (next === "at" && !value.at) {
            onChange({ kind: next, at: new Date(Date.now() + 3_600_000).toISOString() });
          } else onChange({ kind: next });
        }}
        data={[
          { value: "simple", label: "Recurring" },
          { value: "every", label: "Interval" },
          { value: "at", label: "Once" },
          { value: "cron", label: "Cron" },
          { value: "oncalendar", label: "systemd" },
          ...(subject === "job" ? JOB_ONLY_KINDS : []),
        ]}
        rare={["oncalendar"]}
        subject="Schedule"
      />
      <div className="fields">
        {value.kind === "simple" && (
          <CronBuilder
            value={value}
            businessDayError={
              value.days.calendar ? errorsAt(errors, "schedule.business_day") : undefined
            }
            onChange={onChange}
          />
        )}
        {value.kind === "cron" && (
          <TextInput
            style={{ gridColumn: "span 7" }}
            label="Cron expression"
            description="Minute, hour, day, month, weekday; an optional first field is seconds."
            placeholder="0 2 * * *"
            classNames={{ input: "mono" }}
            spellCheck={false}
            autoComplete="off"
            value={value.cron}
            error={errorsAt(errors, "schedule.cron")}
            onChange={(event) => onChange({ cron: event.currentTarget.value })}
          />
        )}
        {value.kind === "oncalendar" && (
          <Textarea
            style={{ gridColumn: "span 7" }}
            label="OnCalendar expression"
            description="As in a systemd timer. One expression per line."
            classNames={{ input: "mono" }}
            spellCheck={false}
            autosize
            value={value.oncalendar}
            error={errorsAt(errors, "schedule.oncalendar")}
            onChange={(event) => onChange({ oncalendar: event.currentTarget.value })}
          />
        )}
        {value.kind === "every" && (
          <DurationInput
            style={{ gridColumn: "span 7" }}
            label="Every"
            description={help.every}
            value={value.every}
            error={errorsAt(errors, "schedule.every")}
            onChange={(event) => onChange({ every: event.currentTarget.value })}
          />
        )}
        {value.kind === "at" && (
          <InstantInput
            style={{ gridColumn: "span 7" }}
            withSeconds
            label="At"
            description={help.once}
            value={value.at}
            zone={value.timezone}
            error={errorsAt(errors, "schedule.at")}
            onChange={(at) => onChange({ at })}
          />
        )}
        {value.kind === "on_demand" && (
          <p className="dim" style={{ gridColumn: "span 7", margin: 0 }}>
            The job runs when it is triggered: here, through the API, or by its trigger URL. The
            time zone applies to <code className="nowrap">{"{{ fire_date }}"}</code>.
          </p>
        )}
        {onBusinessDay && (
          <BusinessDayCalendar
            value={value.days.calendar}
            errors={errors}
            onChange={(calendar) => onChange({ days: { ...value.days, calendar } })}
          />
        )}
        {follows ? (
          parents
        ) : (
          <ZoneSelect
            span={5}
            description="Includes daylight saving time."
            value={value.timezone}
            error={errorsAt(errors, "schedule.timezone")}
            onChange={(timezone) => onChange(inZone(value, timezone))}
          />
        )}
        {["simple", "cron", "oncalendar"].includes(value.kind) && !onBusinessDay && (
          <DayFields
            path="schedule"
            onDates={value.kind !== "oncalendar" && namesDates(value.cron)}
            value={value.days}
            errors={errors}
            onChange={(days) =>
              onChange({
                days,
                cron: value.kind === "simple" ? cronForDays({ ...value, days }) : value.cron,
              })
            }
          />
        )}
        {!follows && value.kind !== "on_demand" && (
          <Advanced title="Random delay, start and end" open={hasLimits} lazy>
            <DurationInput
              style={{ gridColumn: "span 4" }}
              label="Jitter"
              description={help.jitter}
              placeholder="none"
              value={value.jitter}
              error={errorsAt(errors, "schedule.jitter")}
              onChange={(event) => onChange({ jitter: event.currentTarget.value })}
            />
            <InstantInput
              style={{ gridColumn: "span 4" }}
              withSeconds
              label="Start"
              description={help.starts}
              value={value.starts_at}
              zone={value.timezone}
              error={errorsAt(errors, "schedule.starts_at")}
              onChange={(starts_at) => onChange({ starts_at })}
            />
            <InstantInput
              style={{ gridColumn: "span 4" }}
              withSeconds
              label="End"
              description={help.ends}
              value={value.ends_at}
              zone={value.timezone}
              error={errorsAt(errors, "schedule.ends_at")}
              onChange={(ends_at) => onChange({ ends_at })}
            />
            {value.kind === "every" && subject === "job" && (
              <InstantInput
                style={{ gridColumn: "span 6" }}
                withSeconds
                label="Anchor"
                description="Intervals count from here. Defaults to the creation time."
                value={value.anchor}
                zone={value.timezone}
                error={errorsAt(errors, "schedule.anchor")}
                onChange={(anchor) => onChange({ anchor })}
              />
            )}
          </Advanced>
        )}
      </div>
      {scheduleError && (
        <p className="tone-bad" style={{ margin: "8px 0 0" }}>
          The schedule {scheduleError.message}
        </p>
      )}
    </>
  );
}

/** Changes the zone. The times are shown in it, and stay as they were typed. */
function inZone(schedule: Schedule, timezone: string): Partial<Schedule> {
  if (timezone === schedule.timezone) return {};
  const move = (instant: string) => withSameWallTime(instant, schedule.timezone, timezone);
  const { at, starts_at, ends_at, anchor } = schedule;
  return {
    timezone,
    at: move(at),
    starts_at: move(starts_at),
    ends_at: move(ends_at),
    anchor: move(anchor),
  };
}
