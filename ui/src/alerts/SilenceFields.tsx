import { NativeSelect, Switch, TextInput } from "@mantine/core";
import type { SilenceOut } from "../api/schema";
import { DayFields } from "../calendars/DayFields";
import { DateInput, InstantInput } from "../components/DateInput";
import { Segments } from "../components/Segments";
import { ZoneSelect } from "../editor/ZoneSelect";
import { Chips, DurationInput, type Editor, NameInput, Section } from "../forms";
import { WEEKDAYS } from "../lib/cron";
import { errorsAt } from "../lib/fields";
import { useZone } from "../lib/prefs";
import { ScopeFields } from "./ScopeFields";
import { hasDays, type SilenceForm } from "./silenceForm";

type Props = Editor<SilenceForm, SilenceOut>;

export function SilenceFields({ editor }: { editor: Props }) {
  const { form, set, errors } = editor;
  return (
    <>
      <Section>
        <NameInput editor={editor} />
        <TextInput
          label="Reason"
          placeholder="Database maintenance"
          {...editor.input("reason", 12)}
        />
        <Switch label="Enabled" {...editor.toggle("enabled")} />
      </Section>
      <Section title="Scope" description="Incidents are still recorded, but nobody is notified.">
        <ScopeFields
          value={form.when}
          errors={errors}
          onChange={(when) => set({ when })}
          everything={{ chosen: form.everything, onChange: (everything) => set({ everything }) }}
        />
        <NativeSelect
          label="Exceptions"
          data={[
            { value: "", label: "None" },
            { value: "critical", label: "Critical alerts" },
            { value: "warning", label: "Warning and critical alerts" },
            ...(form.passes === "info" ? [{ value: "info", label: "All alerts" }] : []),
          ]}
          {...editor.input("passes", 4)}
        />
      </Section>
      <Section title="Schedule" description="Anything still down at the end raises an alert.">
        <div style={{ gridColumn: "1 / -1" }}>
          <Segments
            label="Recurrence"
            value={form.kind}
            onChange={(kind) => set({ kind })}
            data={[
              { value: "once", label: "Once" },
              { value: "hours", label: "Quiet hours" },
              { value: "cron", label: "Custom" },
            ]}
          />
        </div>
        {form.kind === "hours" && <QuietHoursFields {...editor} />}
        {form.kind === "cron" && <CustomScheduleFields {...editor} />}
        {form.kind !== "once" && (
          <ZoneSelect
            span={4}
            value={form.timezone}
            error={errorsAt(errors, "recurring.timezone")}
            onChange={(timezone) => set({ timezone })}
          />
        )}
        {hasDays(form) && (
          <DayFields
            path="recurring"
            value={form.dayFields}
            errors={errors}
            onChange={(dayFields) => set({ dayFields })}
          />
        )}
        <StartEndFields {...editor} />
      </Section>
    </>
  );
}

/** The start and end, which also limit a recurring silence. */
function StartEndFields({ form, set, errors, input }: Props) {
  const zone = useZone();
  const once = form.kind === "once";
  const timeInput = (field: "starts_at" | "ends_at", label: string, description: string) => (
    <InstantInput
      style={{ gridColumn: once ? "span 4" : "span 6" }}
      label={label}
      description={description}
      value={form[field]}
      zone={zone}
      error={errorsAt(errors, field)}
      onChange={(instant) => set({ [field]: instant })}
    />
  );
  return (
    <>
      {timeInput("starts_at", "Starts", "Leave empty to start now.")}
      {once && (
        <NativeSelect
          label="Lasts"
          description="From its start."
          data={[
            { value: "hour", label: "1 hour" },
            { value: "until", label: "Until a time" },
            { value: "forever", label: "No end" },
          ]}
          {...input("lasts", 4)}
        />
      )}
      {once
        ? form.lasts === "until" && timeInput("ends_at", "Ends", zone)
        : timeInput("ends_at", "Ends", "Leave empty for no end.")}
    </>
  );
}

function QuietHoursFields({ form, set, errors }: Props) {
  return (
    <>
      <Chips
        label="Days"
        required
        options={[1, 2, 3, 4, 5, 6, 0].map((day) => [day, WEEKDAYS[day] as string] as const)}
        value={form.days}
        onChange={(days) => set({ days })}
      />
      {(["from", "to"] as const).map((field) => (
        <DateInput
          key={field}
          style={{ gridColumn: "span 4" }}
          type="time"
          label={field === "from" ? "From" : "To"}
          value={form[field]}
          error={field === "from" ? errorsAt(errors, "recurring.cron", "duration") : undefined}
          onChange={(event) =>
            event.currentTarget.value && set({ [field]: event.currentTarget.value })
          }
        />
      ))}
    </>
  );
}

function CustomScheduleFields({ form, set, errors }: Props) {
  const other = (["every", "oncalendar"] as const).find(
    (kind) => form.cron === "" && form.rest[kind] !== undefined,
  );
  return (
    <>
      <TextInput
        style={{ gridColumn: "span 4" }}
        label={other === "every" ? "Interval" : other ? "OnCalendar expression" : "Cron expression"}
        placeholder="0 22 * * *"
        classNames={{ input: "mono" }}
        spellCheck={false}
        autoComplete="off"
        value={other ? String(form.rest[other]) : form.cron}
        error={errorsAt(errors, "recurring.cron", "recurring.every", "recurring.oncalendar")}
        onChange={(event) => {
          const text = event.currentTarget.value;
          set(other ? { rest: { ...form.rest, [other]: text } } : { cron: text });
        }}
      />
      <DurationInput
        style={{ gridColumn: "span 4" }}
        label="Duration"
        placeholder="8h"
        value={form.duration}
        error={errorsAt(errors, "duration")}
        onChange={(event) => set({ duration: event.currentTarget.value })}
      />
    </>
  );
}
