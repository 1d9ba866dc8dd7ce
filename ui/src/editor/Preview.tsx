import { useDebouncedValue } from "@mantine/hooks";
import { useQuery } from "@tanstack/react-query";
import { useMemo } from "react";
import { ApiError, messageOf } from "../api/problem";
import { previewQuery } from "../api/queries";
import type { JobIn } from "../api/schema";
import { Panel } from "../components/Panel";
import { RelTime } from "../components/Time";
import type { FieldError } from "../lib/fields";
import { capitalize } from "../lib/text";
import { clockTime, formatDay, offsetName } from "../lib/time";

/** Fetches the description and next runs of a schedule, debounced while the user types. */
export function useSchedulePreview(schedule: JobIn["schedule"]) {
  const text = JSON.stringify(schedule);
  const [settled] = useDebouncedValue(text, 250);
  const debouncedSchedule = useMemo(() => JSON.parse(settled) as JobIn["schedule"], [settled]);
  const preview = useQuery(previewQuery(debouncedSchedule, 6));
  return { ...preview, settled: settled === text };
}

export function SchedulePreview({
  title = "Next runs",
  preview,
  allowUnsavable,
}: {
  title?: string;
  preview: ReturnType<typeof useSchedulePreview>;
  /** Hide the errors that only prevent saving a new schedule, because this one is exempt. */
  allowUnsavable: boolean;
}) {
  const { data, error } = preview;
  return (
    <Panel title={title} flush>
      {/*
       * Only the description is a live region, so screen readers do not announce each time update.
       */}
      <div>
        {error ? (
          <div className="blank tone-bad" role="status">
            {error instanceof ApiError && error.fields[0]
              ? describeError(error.fields[0])
              : messageOf(error)}
          </div>
        ) : data ? (
          <>
            <div
              role="status"
              style={{ padding: "0 14px 8px", fontWeight: 550 }}
              data-testid="words"
            >
              {data.description}
            </div>
            {!allowUnsavable &&
              data.errors.map((error) => (
                <div
                  className="blank tone-bad"
                  role="status"
                  key={error.field}
                  data-testid="refused"
                >
                  Cannot be saved: the schedule {error.message}
                </div>
              ))}
            {data.items.length === 0 && (
              <div className="blank">No upcoming runs. Choose a time in the future.</div>
            )}
            <ul className="rows">
              {data.items.map((run) => {
                const at = Date.parse(run.fire_time);
                return (
                  <li key={run.fire_time}>
                    <span className="num nowrap">
                      {formatDay(at, data.timezone)} {clockTime(at, data.timezone)}
                    </span>
                    {run.offset_changed && (
                      <span className="tag tone-warn">
                        Changes to {offsetName(at, data.timezone)}
                      </span>
                    )}
                    <span className="end dim">
                      <RelTime at={run.fire_time} />
                    </span>
                  </li>
                );
              })}
            </ul>
          </>
        ) : (
          <div className="blank">…</div>
        )}
      </div>
    </Panel>
  );
}

function describeError({ field, message }: FieldError): string {
  return `${capitalize(field.replace("schedule.", "").replaceAll("_", " "))} ${message}`;
}

/** Merges the schedule errors from the preview into the form's errors. */
export function withPreviewErrors(
  errors: readonly FieldError[],
  preview: ReturnType<typeof useSchedulePreview>,
  /** Accept a schedule that is valid but could not be saved as a new job's. */
  allowUnsavable: boolean,
): readonly FieldError[] {
  if (!preview.settled) return errors;
  const invalid = preview.error instanceof ApiError ? preview.error.fields : [];
  const found = preview.error || allowUnsavable ? invalid : (preview.data?.errors ?? []);
  return [...found, ...errors.filter((error) => !found.some(({ field }) => field === error.field))];
}
