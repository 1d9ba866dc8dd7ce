import { Button, Checkbox, Group } from "@mantine/core";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { backfillsQuery, previewBackfill, startBackfill } from "../api/backfills";
import { ApiError } from "../api/problem";
import type { BackfillIn, BackfillPreviewOut } from "../api/schema";
import { DateInput } from "../components/DateInput";
import { ErrorNote } from "../components/ErrorNote";
import { SkeletonLines } from "../components/Panel";
import { serverTime } from "../lib/clock";
import type { Job } from "../lib/definition";
import { inputOf, valuesToSend } from "../lib/parameters";
import { capitalize, count } from "../lib/text";
import { DAY, toWallTime } from "../lib/time";
import { randomUuid } from "../lib/uuid";
import { formatPeriod } from "../periods/states";
import { confirmRepeat } from "../work/confirmRepeat";
import { ParameterInput } from "../work/ParameterInput";
import { Blockades, listDownstream } from "./Blockades";
import "./backfill.css";

/** How many days the first range reaches back: a week, or else as far as suits the schedule. */
const USUAL_DAYS = 7;
const OTHER_DAYS: Record<string, number[]> = { empty: [35, 100, 370], too_large: [1, 0] };

interface Props {
  job: Job;
  hasChildren: boolean;
  onDone: () => void;
}

function lastDays(job: Job, days: number): BackfillIn {
  const zone = job.schedule.timezone ?? "UTC";
  const day = (daysAgo: number) => toWallTime(serverTime.now() - daysAgo * DAY, zone).slice(0, 10);
  return { from: day(days), to: day(0), all: false };
}

function problemCode(error: unknown): string {
  return (error instanceof ApiError && error.fields[0]?.code) || "";
}

/** Finds a recent range with at least one period, and with no more than a backfill takes. */
async function findFirstRange(job: Job, signal: AbortSignal): Promise<BackfillIn> {
  const check = (days: number) =>
    previewBackfill(job.id, lastDays(job, days), signal).then(() => "", problemCode);
  const problem = await check(USUAL_DAYS);
  for (const days of OTHER_DAYS[problem] ?? []) {
    if ((await check(days)) !== problem) return lastDays(job, days);
  }
  return lastDays(job, USUAL_DAYS);
}

/** Chooses a range of days, previews its periods, and starts their backfill. */
export function BackfillForm({ job, hasChildren, onDone }: Props) {
  const { data: first } = useQuery({
    queryKey: ["backfill-range", job.id],
    queryFn: ({ signal }) => findFirstRange(job, signal),
    staleTime: Number.POSITIVE_INFINITY,
    gcTime: 0,
  });
  return first ? (
    <RangeForm job={job} hasChildren={hasChildren} onDone={onDone} first={first} />
  ) : (
    <SkeletonLines count={6} />
  );
}

function usePreview(job: Job, request: BackfillIn) {
  return useQuery({
    queryKey: ["backfill-preview", job.id, request],
    queryFn: ({ signal }) => previewBackfill(job.id, request, signal),
    enabled: request.from !== "",
    gcTime: 0,
    retry: false,
  });
}

function RangeForm({ job, hasChildren, onDone, first }: Props & { first: BackfillIn }) {
  const client = useQueryClient();
  const zone = job.schedule.timezone ?? "UTC";
  const [range, setRange] = useState(first);
  const [repeatUncertain, setRepeatUncertain] = useState(false);
  const [key, setKey] = useState(randomUuid);
  const changeRepeat = (checked: boolean) => {
    setRepeatUncertain(checked);
    setKey(randomUuid());
  };
  const change = (part: Partial<BackfillIn>) => {
    setRange({ ...range, ...part });
    changeRepeat(false); // The user accepted the repeat of other periods.
  };
  const request = repeatUncertain ? { ...range, repeat_uncertain: true } : range;
  const uncertain = usePreview(job, range).data?.uncertain ?? 0;
  const preview = usePreview(job, request);
  const start = useMutation({
    mutationFn: () => confirmRepeat((choice) => startBackfill(job.id, request, key, choice)),
    onSuccess: (started) => started && onDone(),
    onSettled: () => client.invalidateQueries({ queryKey: backfillsQuery(job.id).queryKey }),
  });
  const error = preview.error ?? start.error;
  const [problem] = error instanceof ApiError ? error.fields : [];
  const parameter = problem?.field.match(/^params\.(.+)/)?.[1];
  const fieldError = parameter
    ? `the parameter ${parameter} ${problem?.message}`
    : problem?.message;
  const downstream = Object.values(preview.data?.downstream ?? {});
  // The uncertain periods may all be downstream, of a job that has nothing to run itself.
  const total = preview.data?.total || downstream.reduce((sum, periods) => sum + periods, 0);
  return (
    <form
      className="grid"
      onSubmit={(event) => {
        event.preventDefault();
        start.mutate();
      }}
    >
      <div>
        Runs the scheduled times that are not done, one at a time and oldest first. This is called a
        backfill. Both days are included, in the time zone {zone}.
      </div>
      <Group grow>
        <DateInput
          type="date"
          label="From"
          required
          withAsterisk={false}
          value={request.from}
          onChange={(event) => change({ from: event.currentTarget.value })}
        />
        <DateInput
          type="date"
          label="To"
          value={request.to ?? ""}
          onChange={(event) => change({ to: event.currentTarget.value || null })}
        />
      </Group>
      {Object.entries(job.params ?? {}).map(([name, param]) => (
        <ParameterInput
          key={name}
          {...{ name, param }}
          follows={Boolean(job.after)}
          value={String(request.params?.[name] ?? inputOf(param, Boolean(job.after)).initial)}
          onChange={(value) =>
            change({ params: valuesToSend(job, { ...request.params, [name]: value }) })
          }
        />
      ))}
      <Checkbox
        label="Also run those that are done, may be done, or that somebody skipped"
        checked={request.all ?? false}
        onChange={(event) => change({ all: event.currentTarget.checked })}
      />
      {hasChildren && (
        <Checkbox
          label="Also run the jobs that run after this one"
          checked={request.downstream ?? false}
          onChange={(event) => change({ downstream: event.currentTarget.checked })}
        />
      )}
      {uncertain > 0 && (
        <Checkbox
          label={`Repeat ${count(uncertain, "run")} that may have succeeded`}
          description="The outcome of the call is unknown, so the work may be done twice."
          checked={repeatUncertain}
          onChange={(event) => changeRepeat(event.currentTarget.checked)}
        />
      )}
      {preview.isLoading && <SkeletonLines count={3} />}
      {preview.data && <Preview preview={preview.data} />}
      {problem?.code === "empty" ? (
        <div role="status">{capitalize(problem.message)}.</div>
      ) : (
        error && <ErrorNote error={fieldError ? `${capitalize(fieldError)}.` : error} />
      )}
      <Button type="submit" size="md" disabled={total === 0} loading={start.isPending}>
        {total === 0 ? "Nothing to run" : `Start ${count(total, "run")}`}
      </Button>
    </form>
  );
}

function Preview({ preview }: { preview: BackfillPreviewOut }) {
  const { total, scheduled, succeeded, unfinished, uncertain, periods, timezone } = preview;
  const leftOut = [
    succeeded > 0 && `${succeeded.toLocaleString("en")} done or skipped`,
    unfinished > 0 && `${unfinished.toLocaleString("en")} in progress`,
    uncertain > 0 && `${uncertain.toLocaleString("en")} that may have succeeded`,
  ].filter(Boolean);
  return (
    <div>
      <div role="status">
        <strong>
          {total.toLocaleString("en")} of {count(scheduled, "scheduled time")} will run.
        </strong>
        {leftOut.length > 0 && ` Left out: ${leftOut.join(", ")}.`}
        {listDownstream(preview).map(
          ([name, periods]) => ` Then ${count(periods, "run")} of ${name}.`,
        )}
      </div>
      <Blockades preview={preview} />
      {total > 0 && (
        // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it
        <ul className="backfill-periods dim" aria-label="Scheduled times" tabIndex={0}>
          {periods.map((period) => (
            <li key={period}>{formatPeriod(period, timezone)}</li>
          ))}
          {total > periods.length && (
            <li>and {(total - periods.length).toLocaleString("en")} more</li>
          )}
        </ul>
      )}
    </div>
  );
}
