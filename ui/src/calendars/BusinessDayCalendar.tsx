import { Button, NativeSelect, TextInput } from "@mantine/core";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useEffect, useState } from "react";
import { api, unwrap } from "../api/client";
import { inputMessageOf } from "../api/problem";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import { withCurrentValue } from "../editor/choices";
import { errorsAt, type FieldError, optionalText } from "../lib/fields";
import { ALL_TAGS } from "../lib/permissions";
import { calendarsQuery, describeSource } from "./calendar";

const FIRST_CALENDAR = "business-days";

interface Props {
  value: string;
  errors: readonly FieldError[];
  onChange: (calendar: string) => void;
}

/** The calendar of a monthly business day. If there is none yet, it offers to create one. */
export function BusinessDayCalendar({ value, errors, onChange }: Props) {
  const { data, isError } = useQuery({ ...calendarsQuery, retry: false });
  const only = data?.items.length === 1 ? data.items[0]?.name : undefined;
  useEffect(() => {
    if (only && !value) onChange(only);
  }, [only, value, onChange]);
  if (data?.items.length === 0) return <FirstCalendar />;
  const input = {
    style: { gridColumn: "span 7" },
    label: "Calendar",
    description: "Defines weekends and holidays.",
    value,
    error: errorsAt(errors, "schedule.calendar"),
    onChange: (event: { currentTarget: { value: string } }) => onChange(event.currentTarget.value),
  };
  // A key that is limited to tags cannot list calendars.
  if (isError) return <TextInput {...input} />;
  const calendars = (data?.items ?? []).map((calendar) => ({
    value: calendar.name,
    label: `${calendar.name}: ${describeSource(calendar)}`,
  }));
  const choices = value ? calendars : [{ value: "", label: "Choose a calendar" }, ...calendars];
  return <NativeSelect {...input} data={withCurrentValue(choices, value)} />;
}

/** Creates a namespace's first calendar without leaving the form. */
export function FirstCalendar({ onCreated }: { onCreated?: (name: string) => void }) {
  const client = useQueryClient();
  const { refusal } = useSession();
  const [country, setCountry] = useState("");
  const creation = useMutation({
    mutationFn: () =>
      unwrap(
        api.POST("/api/v1/calendars", {
          body: { name: FIRST_CALENDAR, country: optionalText(country) },
        }),
      ),
    onSuccess: () => {
      onCreated?.(FIRST_CALENDAR);
      return client.invalidateQueries({ queryKey: calendarsQuery.queryKey });
    },
  });
  return (
    <div className="note" style={{ gridColumn: "1 / -1" }}>
      <div className="grid grow">
        <div>
          <strong>Which days are business days?</strong> Create your first calendar. You can add a
          region and your own dates to it later.
        </div>
        <div className="input-with-button">
          <TextInput
            label="Public holidays of"
            description="A country. If empty, only Saturday and Sunday are closed."
            placeholder="Such as DE or US"
            spellCheck={false}
            autoComplete="off"
            value={country}
            error={creation.error && inputMessageOf(creation.error)}
            onChange={(event) => setCountry(event.currentTarget.value)}
            onKeyDown={(event) => {
              if (event.key !== "Enter") return;
              event.preventDefault(); // It would submit the surrounding form.
              creation.mutate();
            }}
          />
          <Guarded reason={refusal("define", ALL_TAGS)}>
            {(disabled) => (
              <Button
                size="sm"
                disabled={disabled}
                loading={creation.isPending}
                onClick={() => creation.mutate()}
              >
                Create calendar
              </Button>
            )}
          </Guarded>
        </div>
      </div>
    </div>
  );
}
