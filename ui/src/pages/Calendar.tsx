import { Button, FileButton, Textarea, TextInput } from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import { useMutation, useQuery } from "@tanstack/react-query";
import { useRef, useState } from "react";
import { useParams } from "react-router";
import { ApiError, messageOf } from "../api/problem";
import type { BusinessCalendarOut } from "../api/schema";
import { ClosedDays, RunChanges } from "../calendars/ClosedDays";
import {
  CALENDAR,
  type CalendarForm,
  calendarChangeQuery,
  datesFrom,
  decodeFile,
  linesOf,
  NEW_CALENDAR,
  rehearseCalendar,
  WEEK,
} from "../calendars/calendar";
import { DateInput } from "../components/DateInput";
import { Panel } from "../components/Panel";
import { Segments } from "../components/Segments";
import { Chips, type Editor, EditResource, FormPage, NameInput, Section } from "../forms";
import { errorsAt } from "../lib/fields";
import { capitalize } from "../lib/text";

type Props = { editor: Editor<CalendarForm, BusinessCalendarOut> };

/** The name under which a calendar that is not stored yet is previewed. */
const UNSAVED = "unsaved.calendar";

const DEFAULT_WEEKEND = ["sat", "sun"];

const MAX_LEFT_OUT = 10;

const SOURCES = [
  { value: "country", label: "Country" },
  { value: "market", label: "Market" },
  { value: "none", label: "None" },
];

export default function Calendar() {
  return (
    <EditResource resource={CALENDAR} name={useParams().ref} blank={NEW_CALENDAR}>
      {(editor) => <CalendarPage editor={editor} />}
    </EditResource>
  );
}

function CalendarPage({ editor }: Props) {
  const { form, set, stored } = editor;
  const [definition] = useDebouncedValue(JSON.stringify(datesFrom(form)), 500);
  const { data, error } = useQuery(calendarChangeQuery(stored?.name ?? UNSAVED, definition));
  // The weekend follows the country. There is no preview while a field is invalid, so the last stays.
  const [usualWeekend, setUsualWeekend] = useState<readonly string[]>(
    stored?.closed_weekdays ?? DEFAULT_WEEKEND,
  );
  const previewed = data?.calendar.closed_weekdays;
  if (previewed && previewed !== usualWeekend) setUsualWeekend(previewed);
  const errors = error instanceof ApiError ? error.fields : editor.errors;
  const input = (field: "country" | "region" | "market" | "closed" | "open" | "until") => ({
    ...editor.input(field, field === "market" ? 12 : 6),
    error: errorsAt(errors, field),
    spellCheck: false,
    autoComplete: "off",
  });
  const aside = error ? (
    <Panel title="Closed days">
      <div className="tone-bad" role="status">
        {errors.length ? "Correct the marked fields to see the days." : messageOf(error)}
      </div>
    </Panel>
  ) : (
    data && (
      <>
        {stored && editor.dirty && (
          <Panel title="Effect on runs">
            <div role="status">
              <RunChanges change={data} />
            </div>
          </Panel>
        )}
        {data.warnings.length > 0 && (
          <Panel title="Check this">
            {data.warnings.map((warning) => (
              <div key={warning} className="tone-warn wrap" role="status">
                {capitalize(warning.replaceAll("`", ""))}.
              </div>
            ))}
          </Panel>
        )}
        <ClosedDays calendar={data.calendar} />
      </>
    )
  );
  return (
    <FormPage editor={editor} aside={aside}>
      <Section title="General">
        <NameInput editor={editor} />
        <TextInput label="Description" {...editor.input("description", 12)} />
      </Section>
      <Section title="Holidays and weekend">
        <div style={{ gridColumn: "1 / -1" }}>
          <Segments
            label="Source of holidays"
            value={form.source}
            onChange={(source) => set({ source: source as CalendarForm["source"] })}
            data={SOURCES}
          />
        </div>
        {form.source === "country" && (
          <>
            <TextInput label="Country code" placeholder="Such as DE or US" {...input("country")} />
            <TextInput label="Region" placeholder="Such as BY or CA" {...input("region")} />
          </>
        )}
        {form.source === "market" && (
          <TextInput label="Market code" placeholder="Such as XNYS or XLON" {...input("market")} />
        )}
        <div style={{ gridColumn: "1 / -1" }}>
          <Chips
            label="Weekend"
            options={WEEK.map((day) => [day as string, capitalize(day)] as const)}
            value={form.weekend ?? usualWeekend}
            onChange={(days) => set({ weekend: WEEK.filter((day) => days.includes(day)) })}
          />
          <div className="tone-bad">{errorsAt(errors, "weekend")}</div>
        </div>
      </Section>
      <Section title="Your own dates" description="One date or range per line, then its name.">
        <Textarea
          label="Closed"
          placeholder={"2027-01-04\n2027-12-24..2027-12-31 Winter break"}
          autosize
          minRows={4}
          maxRows={14}
          {...input("closed")}
        />
        <Textarea
          label="Open in any case"
          placeholder="2027-02-06 Stocktaking"
          autosize
          minRows={4}
          maxRows={14}
          {...input("open")}
        />
        <ImportButton editor={editor} />
        <DateInput
          type="date"
          label="Known until"
          description="The last date that your lists cover; by default, the end of their last year. An incident opens 90 days before it."
          {...input("until")}
          style={{ gridColumn: "span 12" }}
        />
      </Section>
    </FormPage>
  );
}

/** Adds the dates in a file to the closed ones. The server reads the file, and stores nothing. */
function ImportButton({ editor }: Props) {
  const reset = useRef<() => void>(null);
  const [only, setOnly] = useState("");
  const { mutate, data, error, isPending } = useMutation({
    async mutationFn(file: File) {
      const import_text = decodeFile(new Uint8Array(await file.arrayBuffer()));
      const filter = only.trim() ? { import_only: [only.trim()] } : {};
      return rehearseCalendar(UNSAVED, { import_text, ...filter });
    },
    onSuccess({ calendar }) {
      const joined = (field: "closed" | "open") =>
        [...new Set([...linesOf(editor.form[field]), ...calendar[field]])].join("\n");
      editor.set({ closed: joined("closed"), open: joined("open") });
    },
    onSettled: () => reset.current?.(),
  });
  const reason = error instanceof ApiError ? error.fields[0]?.message : undefined;
  return (
    <div style={{ gridColumn: "1 / -1" }}>
      <TextInput
        label="Import only entries that contain"
        placeholder="Such as Federal Holiday"
        value={only}
        onChange={(event) => setOnly(event.currentTarget.value)}
        mb="xs"
      />
      <FileButton resetRef={reset} onChange={(file) => file && mutate(file)}>
        {(props) => (
          <Button variant="default" loading={isPending} {...props}>
            Import an iCalendar or CSV file
          </Button>
        )}
      </FileButton>
      {data && data.left_out.length > 0 && (
        <div className="dim wrap" role="status">
          Left out: {data.left_out.slice(0, MAX_LEFT_OUT).join(", ")}
          {data.left_out.length > MAX_LEFT_OUT && " and others"}
        </div>
      )}
      {error && (
        <div className="tone-bad wrap" role="alert">
          The file was not imported: {reason ?? messageOf(error)}
        </div>
      )}
    </div>
  );
}
