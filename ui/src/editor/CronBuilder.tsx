import { NativeSelect, NumberInput, TextInput } from "@mantine/core";
import { useState } from "react";
import { ANY_DAY, type DaysForm, isMonthly } from "../calendars/days";
import { DateInput } from "../components/DateInput";
import { Chips } from "../forms/inputs";
import { fromCron, type SimpleSchedule, toCron, WEEKDAYS } from "../lib/cron";

const KINDS = [
  { value: "minutes", label: "Every few minutes" },
  { value: "hourly", label: "Hourly" },
  { value: "daily", label: "Daily" },
  { value: "weekly", label: "Weekly" },
  { value: "monthly", label: "Monthly" },
];
const STEPS = [1, 2, 3, 4, 5, 6, 10, 12, 15, 20, 30];

/** The values are business days, except the empty one. */
const MONTH_DAYS = [
  { value: "", label: "A day of the month" },
  { value: "-1", label: "Last business day" },
  { value: "1", label: "First business day" },
  { value: "2", label: "Another business day" },
];

interface Recurrence {
  cron: string;
  days: DaysForm;
}

/** Whether the builder shows a schedule as monthly, although its expression is a daily one. */
export function isOnBusinessDay({ cron, days }: Recurrence): boolean {
  return isMonthly(days) && fromCron(cron)?.kind === "daily";
}

/** Turns a weekly or monthly expression into the daily one from which a business day is chosen. */
export function cronForDays({ cron, days }: Recurrence): string {
  const simple = fromCron(cron);
  if (!isMonthly(days) || !simple || !("hour" in simple)) return cron;
  return toCron({ kind: "daily", hour: simple.hour, minute: simple.minute });
}

/** Builds a cron expression from simple inputs, and displays it. */
export function CronBuilder({
  value,
  businessDayError,
  onChange,
}: {
  value: Recurrence;
  businessDayError: string | undefined;
  onChange: (change: Partial<Recurrence>) => void;
}) {
  const { cron, days } = value;
  const simple: SimpleSchedule = fromCron(cron) ?? { kind: "daily", hour: 9, minute: 0 };
  const onBusinessDay = isOnBusinessDay(value);
  const set = (next: SimpleSchedule) => onChange({ cron: toCron(next) });
  const hour = "hour" in simple ? simple.hour : 9;
  const minute = "minute" in simple ? simple.minute : 0;
  const choose = (kind: string) => {
    const start = (next: SimpleSchedule) =>
      onChange({ cron: toCron(next), days: isMonthly(days) ? ANY_DAY : days });
    if (kind === "minutes") start({ kind, every: 15 });
    else if (kind === "hourly") start({ kind, minute });
    else if (kind === "daily") start({ kind, hour, minute });
    else if (kind === "weekly") start({ kind, days: [1, 2, 3, 4, 5], hour, minute });
    else if (kind === "monthly") start({ kind, day: 1, hour, minute });
  };
  const chooseBusinessDay = (business_day: string) => {
    const next: DaysForm = { ...days, rule: "monthly", business_day };
    onChange({ days: next, cron: cronForDays({ cron, days: next }) });
  };
  const [isOther, setOther] = useState(!["1", "-1"].includes(days.business_day));
  const isMonthlyKind = onBusinessDay || simple.kind === "monthly";
  const monthDay = !onBusinessDay ? "" : isOther ? "2" : days.business_day;
  return (
    <div
      style={{
        gridColumn: isMonthlyKind ? "1 / -1" : "span 7",
        display: "flex",
        flexWrap: "wrap",
        gap: 10,
        alignItems: "flex-end",
      }}
    >
      <NativeSelect
        label="Frequency"
        description={onBusinessDay ? undefined : `Cron: ${cron}`}
        data={KINDS}
        value={onBusinessDay ? "monthly" : simple.kind}
        onChange={(event) => choose(event.currentTarget.value)}
      />
      {simple.kind === "minutes" && (
        <NativeSelect
          label="Interval in minutes"
          data={STEPS.map(String)}
          value={String(simple.every)}
          onChange={(event) => set({ ...simple, every: Number(event.currentTarget.value) })}
        />
      )}
      {simple.kind === "hourly" && (
        <NumberInput
          w={120}
          label="At minute"
          min={0}
          max={59}
          clampBehavior="strict"
          value={simple.minute}
          onChange={(value) => set({ ...simple, minute: Number(value) || 0 })}
        />
      )}
      {isMonthlyKind && (
        <NativeSelect
          label="On"
          data={MONTH_DAYS}
          value={monthDay}
          onChange={({ currentTarget: { value: day } }) => {
            setOther(day === "2");
            if (day) chooseBusinessDay(day);
            else choose("monthly");
          }}
        />
      )}
      {monthDay === "2" && (
        <TextInput
          w={170}
          label="Business day"
          description="-2 is the last but one."
          value={days.business_day}
          error={businessDayError}
          onChange={(event) => chooseBusinessDay(event.currentTarget.value)}
        />
      )}
      {simple.kind === "monthly" && (
        <NumberInput
          w={100}
          label="Day"
          min={1}
          max={31}
          clampBehavior="strict"
          value={simple.day}
          onChange={(value) => set({ ...simple, day: Math.max(1, Number(value) || 1) })}
        />
      )}
      {simple.kind === "weekly" && (
        <Chips
          label="Days"
          required
          options={[1, 2, 3, 4, 5, 6, 0].map((day) => [day, WEEKDAYS[day] as string] as const)}
          value={simple.days}
          onChange={(days) => set({ ...simple, days })}
        />
      )}
      {(simple.kind === "daily" || simple.kind === "weekly" || simple.kind === "monthly") && (
        <DateInput
          w={132}
          type="time"
          label="At"
          value={`${String(simple.hour).padStart(2, "0")}:${String(simple.minute).padStart(2, "0")}`}
          onChange={(event) => {
            const [h, m] = event.currentTarget.value.split(":").map(Number);
            if (h !== undefined && m !== undefined && !Number.isNaN(h + m)) {
              set({ ...simple, hour: h, minute: m });
            }
          }}
        />
      )}
    </div>
  );
}
