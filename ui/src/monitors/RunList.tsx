import { Button, Loader } from "@mantine/core";
import {
  IconCheck,
  IconLoader2,
  IconMinus,
  IconNote,
  IconQuestionMark,
  IconX,
} from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { Fragment, type ReactNode, useId, useState } from "react";
import { bandsQuery } from "../api/queries";
import type { BandOut } from "../api/schema";
import { BandsAbove, BandsBelow } from "../components/Bands";
import { Code } from "../components/Code";
import { ErrorNote } from "../components/ErrorNote";
import { Panel, SkeletonLines } from "../components/Panel";
import { ClockTime, RelTime } from "../components/Time";
import { beganBetween, NO_BANDS } from "../lib/bands";
import { serverTime } from "../lib/clock";
import type { Tone } from "../lib/labels";
import { count } from "../lib/text";
import { DAY, formatMillis } from "../lib/time";
import { outputQuery } from "./queries";
import type { MonitorRun } from "./runs";

const INITIAL_ROWS = 10;
const YEAR = 366 * DAY;

const size = { size: 14, stroke: 2.25, "aria-hidden": true } as const;

const STATES: Record<MonitorRun["status"], { label: string; tone: Tone; icon: ReactNode }> = {
  succeeded: { label: "Succeeded", tone: "good", icon: <IconCheck {...size} /> },
  failed: { label: "Failed", tone: "bad", icon: <IconX {...size} /> },
  ended: { label: "Result unknown", tone: "quiet", icon: <IconQuestionMark {...size} /> },
  skipped: { label: "Skipped", tone: "quiet", icon: <IconMinus {...size} /> },
  running: { label: "Running", tone: "busy", icon: <IconLoader2 {...size} className="turning" /> },
  lost: { label: "Lost", tone: "quiet", icon: <IconQuestionMark {...size} /> },
  log: { label: "Log", tone: "quiet", icon: <IconNote {...size} /> },
};

const SKIP_REASONS = {
  nothing_to_do: "nothing to do",
  locked: "its lock was taken",
  inferred: "inferred by a watcher",
} as const;

/** A monitor's runs and their output, newest first. */
export function RunList({
  monitor,
  createdAt,
  runs,
  isLoading,
  shownError,
  more,
}: {
  monitor: string;
  createdAt: string;
  runs: readonly MonitorRun[];
  isLoading: boolean;
  /** The error at the top of the page, which the newest run does not repeat. */
  shownError: string | null | undefined;
  /** Loads older runs; `null` if there are none. */
  more: { read: () => void; pending: boolean } | null;
}) {
  const [shown, setShown] = useState(INITIAL_ROWS);
  const hidden = runs.length > shown;
  const oldest = startTime(runs.slice(0, shown).at(-1));
  const from = hidden || more ? oldest : Math.min(oldest, Date.parse(createdAt));
  // Round down to a day, so that the query does not change with each new run.
  const day = Math.floor(Math.max(from, serverTime.now() - YEAR) / DAY) * DAY;
  const found = useQuery(bandsQuery({ monitor, since: new Date(day).toISOString() }));
  const bands = (found.data?.items ?? NO_BANDS).filter(
    ({ until }) => !until || Date.parse(until) > from,
  );
  return (
    <Panel title="Recent runs" flush>
      {isLoading ? (
        <SkeletonLines />
      ) : runs.length === 0 ? (
        <div className="blank">No reports yet.</div>
      ) : (
        <ul className="rows runs">
          {runs.slice(0, shown).map((run, index) => (
            <Fragment key={run.id}>
              <BandRow bands={beganBetween(bands, startTime(runs[index - 1]), startTime(run))} />
              <Run
                monitor={monitor}
                run={
                  index === 0 && run.error && shownError?.includes(run.error)
                    ? { ...run, error: null }
                    : run
                }
                // Show the source only where it changes.
                source={run.source === runs[index - 1]?.source ? null : run.source}
              />
            </Fragment>
          ))}
        </ul>
      )}
      <BandsBelow bands={beganBetween(bands, oldest, 0)} />
      {(hidden || more) && (
        <div className="blank">
          <Button
            variant="default"
            loading={more?.pending ?? false}
            onClick={() => {
              if (!hidden) more?.read();
              setShown(shown + 50);
            }}
          >
            Load more
          </Button>
        </div>
      )}
    </Panel>
  );
}

function startTime(run: MonitorRun | undefined): number {
  const at = run?.startedAt ?? run?.endedAt;
  return at ? new Date(at).getTime() : Number.POSITIVE_INFINITY;
}

/** The bands that began between two runs. */
function BandRow({ bands }: { bands: readonly BandOut[] }) {
  if (bands.length === 0) return null;
  return (
    <li style={{ display: "block", padding: 0, minHeight: 0 }}>
      <BandsAbove bands={bands} />
    </li>
  );
}

function Run({
  monitor,
  run,
  source,
}: {
  monitor: string;
  run: MonitorRun;
  source: string | null;
}) {
  const [open, setOpen] = useState(false);
  const id = useId();
  const state = STATES[run.status];
  const at = run.startedAt ?? run.endedAt;
  const bytes = run.outputs.reduce((sum, output) => sum + output.size, 0);
  const details = [
    run.status === "lost" && "no end reported",
    run.skipReason && SKIP_REASONS[run.skipReason],
    // A ping's host is only its address, with which the source begins.
    !run.source?.startsWith(`${run.host} `) && run.host && `on ${run.host}`,
    run.run && `run ${run.run}`,
    run.exitStatus ? `exit status ${run.exitStatus}` : "",
    run.heartbeats ? count(run.heartbeats, "heartbeat") : "",
    source && `from ${source}`,
  ].filter(Boolean);
  return (
    <li data-run={run.status}>
      <span className={`state tone-${state.tone}`}>
        {state.icon}
        {state.label}
      </span>
      <span className="when num">{at ? <ClockTime at={at} /> : "–"}</span>
      <span className="took num">
        {run.status === "running" ? <RelTime at={run.startedAt} /> : formatMillis(run.durationMs)}
      </span>
      <div className="run-text">
        {run.error && <div>{run.error}</div>}
        <span className="dim small">{details.join(" · ")}</span>
        {run.outputs.length > 0 && (
          <button
            type="button"
            className="tag"
            aria-expanded={open}
            aria-controls={id}
            onClick={() => setOpen(!open)}
          >
            {open ? "Hide" : "Show"} output, {formatBytes(bytes)}
          </button>
        )}
      </div>
      <div id={id} className="output" hidden={!open}>
        {open &&
          run.outputs.map((output) => (
            <Output key={output.id} monitor={monitor} report={output.id} />
          ))}
      </div>
    </li>
  );
}

function Output({ monitor, report }: { monitor: string; report: string }) {
  const output = useQuery(outputQuery(monitor, report));
  if (output.error) return <ErrorNote error={output.error} retry={() => void output.refetch()} />;
  if (output.data === undefined) return <Loader size="xs" aria-label="Loading output" />;
  return <Code wrap text={output.data} label="Output" />;
}

/** `130 B`, `12 kB`. */
function formatBytes(bytes: number): string {
  return bytes < 1_000 ? `${bytes} B` : `${Math.round(bytes / 1_000)} kB`;
}
