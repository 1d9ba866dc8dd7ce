import { NativeSelect, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { type ChangeEvent, useId } from "react";
import { useSession } from "../api/session";
import { DateInput } from "../components/DateInput";
import { Advanced } from "../forms/inputs";
import { serverTime } from "../lib/clock";
import { errorsAt, type FieldError } from "../lib/fields";
import { dateOf, LOCAL_ZONE } from "../lib/time";
import { FirstCalendar } from "./BusinessDayCalendar";
import { calendarsQuery, describeSource } from "./calendar";
import { type DaysForm, isMonthly } from "./days";

const RULES = [
  { value: "", label: "Not chosen" },
  { value: "skip", label: "Skip closed days" },
  { value: "next", label: "Move to the next business day" },
  { value: "previous", label: "Move to the previous business day" },
  { value: "monthly", label: "One business day a month" },
];
const UNITS = [
  { value: "", label: "Every time" },
  { value: "days", label: "Every few days" },
  { value: "weeks", label: "Every few weeks" },
];

interface Props {
  /** The field of the request that holds the schedule. */
  path: "schedule" | "recurring";
  value: DaysForm;
  /** Whether the schedule names days of the month, of which a calendar should lose none. */
  onDates?: boolean;
  errors: readonly FieldError[];
  onChange: (value: DaysForm) => void;
}

/** The calendar and repeat of a recurring schedule, collapsed while they are unused. */
export function DayFields(props: Props) {
  const { value } = props;
  const isUsed = Boolean(value.calendar || value.unit || isMonthly(value));
  return (
    <Advanced title="Business days and alternate weeks" open={isUsed} lazy>
      <Inputs {...props} />
    </Advanced>
  );
}

function Inputs({ path, value, onDates, errors, onChange }: Props) {
  const list = useId();
  // Only suggestions, because a key that is limited to tags cannot list calendars.
  const mayList = useSession().tags === null;
  const { data } = useQuery({ ...calendarsQuery, enabled: mayList });
  const setCalendar = (calendar: string) => {
    const moves = onDates && !value.calendar && !value.rule;
    onChange({ ...value, calendar, rule: moves ? "previous" : value.rule });
  };
  const input = (field: keyof DaysForm, span: number, errorAt?: string) => ({
    style: { gridColumn: `span ${span}` },
    value: value[field],
    error: errorAt && errorsAt(errors, `${path}.${errorAt}`),
    onChange(event: ChangeEvent<{ value: string }>) {
      const from = value.from || (field === "unit" ? dateOf(serverTime.now(), LOCAL_ZONE) : "");
      onChange({ ...value, from, [field]: event.currentTarget.value });
    },
  });
  const monthly = isMonthly(value);
  const moves = value.rule === "next" || value.rule === "previous";
  return (
    <>
      {data?.items.length === 0 && <FirstCalendar onCreated={setCalendar} />}
      <TextInput
        label="Calendar"
        description="Defines weekends and holidays."
        placeholder="none"
        list={list}
        spellCheck={false}
        autoComplete="off"
        {...input("calendar", 6, "calendar")}
        onChange={(event) => setCalendar(event.currentTarget.value)}
      />
      <datalist id={list}>
        {data?.items.map((calendar) => (
          <option key={calendar.name} value={calendar.name} label={describeSource(calendar)} />
        ))}
      </datalist>
      <NativeSelect
        label="Closed days"
        description={
          moves
            ? "Runs that move to the same time run once."
            : monthly
              ? "How the calendar changes the schedule."
              : `A run on a closed day does not happen at all.${value.rule ? "" : " A weekly or rarer job needs a choice."}`
        }
        data={RULES}
        disabled={!value.calendar.trim() && !monthly}
        {...input("rule", 6, "when_closed")}
      />
      {monthly ? (
        <TextInput
          label="Business day"
          description="1 is the first of the month, and -1 the last. Use it with a daily schedule."
          {...input("business_day", 12, "business_day")}
        />
      ) : (
        <NativeSelect label="Repeat" data={UNITS} {...input("unit", value.unit ? 4 : 12)} />
      )}
      {!monthly && value.unit && (
        <>
          <TextInput
            label={`Number of ${value.unit}`}
            inputMode="numeric"
            {...input("count", 4, "repeat")}
          />
          <DateInput type="date" label="Counted from" {...input("from", 4)} />
        </>
      )}
    </>
  );
}
