import { Button } from "@mantine/core";
import { IconArrowUp } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { memo, type ReactNode, type RefObject, useEffect, useMemo, useRef, useState } from "react";
import { useNavigate } from "react-router";
import { type Chunks, useChunks } from "../api/chunks";
import { useLiveEvents } from "../api/liveContext";
import { bandsQuery, executionChunks, type HistoryFilter } from "../api/queries";
import type { BandOut, ExecutionOut } from "../api/schema";
import { awaitsParents, unmetNames } from "../dependencies/parents";
import { beganBetween, NO_BANDS } from "../lib/bands";
import { explainError, shownState, triggerLabel } from "../lib/labels";
import { hrefOf } from "../lib/namespace";
import { jobPath } from "../lib/paths";
import { formatParams, periodOf } from "../lib/runs";
import { count } from "../lib/text";
import { formatMillis } from "../lib/time";
import { formatMemory } from "../runners/memory";
import { Bands, BandsAbove, BandsBelow } from "./Bands";
import { ErrorNote } from "./ErrorNote";
import { LoadMore, UpdatesPaused } from "./LoadMore";
import { NameLink } from "./NameLink";
import { NextAttempt } from "./NextAttempt";
import { StateBadge } from "./State";
import { ClockTime } from "./Time";
import { useRowKeys } from "./useRowKeys";
import { useWindowRows } from "./useWindowRows";
import { rowStyle, WindowRows } from "./WindowRows";

const ROW_HEIGHT = 32;
const PHONE_ROW_HEIGHT = 54;
/** The list stops updating once its top has scrolled this many pixels out of view. */
const FREEZE_OFFSET = 200;
/** The maximum number of bands shown below the oldest execution. */
const MAX_BANDS_BELOW = 3;

/** The virtualized table of executions. */
export function ExecutionRows({
  filter,
  withJob,
  withMemory,
  sticky,
}: {
  filter: HistoryFilter;
  withJob: boolean;
  withMemory: boolean;
  sticky: boolean;
}) {
  const navigate = useNavigate();
  const top = useRef<HTMLDivElement>(null);
  // Freeze the list while it is scrolled down, because new rows would shift the visible ones.
  const scrolledDown = useScrolledDown(top);
  const newCount = useNewCount(scrolledDown, filter.job);
  const list = useChunks(executionChunks(filter), { still: scrolledDown });
  const viewport = useWindowRows({
    count: list.count,
    height: ROW_HEIGHT,
    phoneHeight: PHONE_ROW_HEIGHT,
    show: list.show,
  });
  const bands = useBands(filter);
  const currentRow = useRowKeys({
    length: list.count,
    scrollTo: (index) => viewport.scrollTo(index),
    open: (index) => {
      const execution = list.at(index);
      if (execution) void navigate(`/executions/${execution.id}`);
    },
  });

  if (list.error && list.count === 0) return <ErrorNote error={list.error} retry={list.retry} />;
  const newestAt = Date.parse(list.at(0)?.fire_time ?? "");
  const grid = `executions-grid${withJob ? "" : " no-job"}${withMemory ? " with-memory" : ""}`;
  return (
    <div className="panel" ref={top} role="table" aria-label="Runs" aria-rowcount={list.count + 1}>
      <HeaderRow grid={grid} withJob={withJob} withMemory={withMemory} sticky={sticky} />
      {list.extended && (
        <NoteRow>
          <UpdatesPaused restart={list.restart} />
        </NoteRow>
      )}
      <BandsAbove bands={beganBetween(bands, Number.POSITIVE_INFINITY, newestAt)} />
      {scrolledDown && !list.extended && newCount > 0 && (
        <div style={{ position: "sticky", top: 40, zIndex: 4, height: 0, textAlign: "center" }}>
          <Button
            radius="xl"
            leftSection={<IconArrowUp size={14} aria-hidden="true" />}
            onClick={() => window.scrollTo({ top: 0 })}
          >
            {Number.isFinite(newCount) ? count(newCount, "new run") : "Show the latest"}
          </Button>
        </div>
      )}
      <WindowRows
        list={list}
        viewport={viewport}
        empty={emptyMessage(filter)}
        row={(execution, position) => (
          <ExecutionRow
            key={execution.id}
            execution={execution}
            index={position.index}
            withJob={withJob}
            withMemory={withMemory}
            phone={viewport.phone}
            current={position.index === currentRow}
            grid={grid}
            top={position.top}
            height={position.height}
            bands={bandsBefore(list.at(position.index - 1), execution, bands)}
          />
        )}
      />
      {list.stopped && (
        <NoteRow>
          <LoadMore
            noun="runs"
            stopped
            empty={list.count === 0}
            loading={list.searching}
            onClick={list.searchOlder}
          />
        </NoteRow>
      )}
      {!list.pending && !list.stopped && <BandsBelow bands={bandsAfter(list, bands)} />}
      {list.error && <ErrorNote error={list.error} retry={list.retry} />}
    </div>
  );
}

/** The bands to show: all that affected the job, or only outages if no job is selected. */
function useBands({ job, since, until }: HistoryFilter): readonly BandOut[] {
  const found = useQuery(
    bandsQuery({
      ...(job ? { job } : {}),
      ...(since ? { since } : {}),
      ...(until ? { until } : {}),
    }),
  );
  const items = found.data?.items ?? NO_BANDS;
  return useMemo(
    () => (job ? items : items.filter((band) => band.kind === "outage")),
    [items, job],
  );
}

/** The bands that began between an execution and the newer one above it. */
function bandsBefore(
  newer: ExecutionOut | undefined,
  execution: ExecutionOut,
  bands: readonly BandOut[],
): readonly BandOut[] {
  if (!newer || !bands.length) return NO_BANDS;
  return beganBetween(bands, Date.parse(newer.fire_time), Date.parse(execution.fire_time));
}

/** The bands that began before the oldest execution; none until that has been loaded. */
function bandsAfter(list: Chunks<ExecutionOut>, bands: readonly BandOut[]): readonly BandOut[] {
  const oldest = list.at(list.count - 1);
  if (list.count > 0 && !oldest) return NO_BANDS;
  const until = oldest ? Date.parse(oldest.fire_time) : Number.POSITIVE_INFINITY;
  return beganBetween(bands, until, Number.NEGATIVE_INFINITY).slice(-MAX_BANDS_BELOW);
}

function emptyMessage({ tag, state, error_kind, since, until }: HistoryFilter): string {
  return tag || state || error_kind || since || until
    ? "No runs match the filters."
    : "No runs yet. They appear when a job runs.";
}

function useScrolledDown(top: RefObject<HTMLDivElement | null>): boolean {
  const [scrolledDown, setScrolledDown] = useState(false);
  useEffect(() => {
    const onScroll = () =>
      setScrolledDown((top.current?.getBoundingClientRect().top ?? 0) < -FREEZE_OFFSET);
    window.addEventListener("scroll", onScroll, { passive: true });
    return () => window.removeEventListener("scroll", onScroll);
  }, [top]);
  return scrolledDown;
}

/** Counts the executions that have ended since the list was frozen; infinite if events were missed. */
function useNewCount(scrolledDown: boolean, job: string | undefined): number {
  const [newCount, setNewCount] = useState(0);
  useEffect(() => {
    if (!scrolledDown) setNewCount(0);
  }, [scrolledDown]);
  useLiveEvents((events) => {
    if (!scrolledDown) return;
    if (events.some((event) => event.type === "reset")) setNewCount(Number.POSITIVE_INFINITY);
    const ended = events.filter(
      (event) =>
        event.type.startsWith("execution.") &&
        event.type !== "execution.started" &&
        (!job || event.data?.job_id === job || event.data?.job_name === job),
    );
    if (ended.length) setNewCount((previous) => previous + ended.length);
  });
  return newCount;
}

function NoteRow({ children }: { children: ReactNode }) {
  return (
    <div role="row">
      <div role="cell">{children}</div>
    </div>
  );
}

type HeaderProps = Pick<RowProps, "grid" | "withJob" | "withMemory"> & { sticky: boolean };

function HeaderRow({ grid, withJob, withMemory, sticky }: HeaderProps) {
  return (
    <div role="rowgroup">
      <div
        role="row"
        aria-rowindex={1}
        className={`vhead ${grid}`}
        style={sticky ? undefined : { position: "static" }}
      >
        <span role="columnheader">Result</span>
        {withJob && <span role="columnheader">Job</span>}
        <span role="columnheader">Scheduled</span>
        {!withJob && <span role="columnheader">Trigger</span>}
        <span role="columnheader" className="right">
          Start delay
        </span>
        <span role="columnheader" className="right">
          Duration
        </span>
        {withMemory && (
          <span role="columnheader" className="right peak-memory">
            Peak memory
          </span>
        )}
        <span role="columnheader" className="right">
          Attempts
        </span>
        <span role="columnheader">Details</span>
      </div>
    </div>
  );
}

interface RowProps {
  execution: ExecutionOut;
  index: number;
  withJob: boolean;
  withMemory: boolean;
  phone: boolean;
  current: boolean;
  grid: string;
  top: number;
  height: number;
  bands: readonly BandOut[];
}

/** Uses plain elements, because Mantine components render too slowly for a long list. */
const ExecutionRow = memo(function ExecutionRow(props: RowProps) {
  const { execution, index, phone, current, grid, top, height } = props;
  return (
    <div
      role="row"
      aria-rowindex={index + 2}
      className={`vrow ${grid}`}
      style={rowStyle({ top, height })}
      data-current={current || undefined}
      data-execution={execution.id}
    >
      {phone ? <PhoneCells {...props} /> : <Cells {...props} />}
      {props.bands.length > 0 && (
        <div role="cell" className="bands-between">
          <Bands bands={props.bands} />
        </div>
      )}
    </div>
  );
});

function PhoneCells({ execution, withJob }: RowProps) {
  const href = hrefOf(`/executions/${execution.id}`);
  return (
    <>
      <div className="cut" role="cell">
        {withJob ? (
          <NameLink className="strong" name={execution.job_name} href={href} />
        ) : (
          <a className="name cut strong" href={href}>
            <ClockTime at={periodOf(execution)} />
          </a>
        )}
        <span className="dim cut small" style={{ display: "block" }}>
          {withJob && <ClockTime at={periodOf(execution)} />}{" "}
          <ExecutionDetails execution={execution} />
        </span>
      </div>
      <div className="right" role="cell">
        <StateBadge state={shownState(execution)} />
        <div className="dim num small">
          {execution.duration_ms === null ? "" : formatMillis(execution.duration_ms)}
        </div>
      </div>
    </>
  );
}

function Cells({ execution, withJob, withMemory }: RowProps) {
  const to = hrefOf(`/executions/${execution.id}`);
  return (
    <>
      <span role="cell">
        <a href={to} className="name">
          <StateBadge state={shownState(execution)} />
        </a>
      </span>
      {withJob && (
        <span className="cut" role="cell">
          <NameLink name={execution.job_name} href={hrefOf(jobPath({ id: execution.job_id }))} />
        </span>
      )}
      <span role="cell">
        <a href={to} className="name num" tabIndex={-1}>
          <ClockTime at={periodOf(execution)} />
        </a>
      </span>
      {!withJob && (
        <span className="dim" role="cell">
          {triggerLabel(execution)}
        </span>
      )}
      <span className="right num" role="cell">
        {execution.lateness_ms === null ? "–" : formatMillis(execution.lateness_ms)}
      </span>
      <span className="right num" role="cell">
        {formatMillis(execution.duration_ms)}
      </span>
      {withMemory && (
        <span className="right num peak-memory" role="cell">
          {execution.peak_memory_bytes ? formatMemory(execution.peak_memory_bytes) : "–"}
        </span>
      )}
      <span className={`right num${execution.attempt_count > 1 ? " tone-warn" : ""}`} role="cell">
        {execution.attempt_count || "–"}
      </span>
      <span
        className="cut dim"
        role="cell"
        data-tip={
          [formatParams(execution), execution.error].filter(Boolean).join("\n") || undefined
        }
      >
        <ExecutionDetails execution={execution} />
      </span>
    </>
  );
}

/** A run's parameters and result. If it is for a past period, also when it was requested. */
export function ExecutionDetails({ execution }: { execution: ExecutionOut }) {
  const params = formatParams(execution);
  const result = detailsText(execution);
  return (
    <>
      {params && <span className="run-params">{params}</span>}
      {params && result && " · "}
      {execution.next_attempt && (
        <>
          <NextAttempt run={execution} /> after{" "}
        </>
      )}
      {result}
      {execution.original_fire_time && (
        <>
          {(params || result) && " · "}requested <ClockTime at={execution.fire_time} />
        </>
      )}
    </>
  );
}

function detailsText(execution: ExecutionOut): string {
  if (execution.reason === "upstream") {
    return `${awaitsParents(execution) ? "waiting" : "gave up waiting"} for ${unmetNames(execution)}`;
  }
  if (execution.state === "skipped" || execution.state === "cancelled") {
    const range =
      execution.skipped_count && execution.skipped_count > 1
        ? `${execution.skipped_count} runs: `
        : "";
    return range + (execution.reason_text ?? "");
  }
  if (execution.state === "pending" && execution.available_at === null && !execution.next_attempt)
    return "waiting for its pool";
  if (execution.queued) return "waiting for the previous run";
  const latest = execution.latest_attempt;
  if (latest?.waiting_for) return `waiting for ${latest.waiting_for}`;
  if (latest?.cause) return [latest.cause, latest.host].filter(Boolean).join(" · ");
  if (execution.error) return execution.error;
  if (execution.error_kind) return explainError(execution.error_kind, execution.http_status).title;
  if (execution.outage) return `started late: ${execution.outage}`;
  return [latest?.warning ?? latest?.result, latest?.host].filter(Boolean).join(" · ");
}
