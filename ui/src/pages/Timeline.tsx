import { ActionIcon, Button } from "@mantine/core";
import { IconChevronLeft, IconChevronRight, IconMinus, IconPlus } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { useMemo, useState } from "react";
import { bandsQuery, statsQuery, timelineQuery } from "../api/queries";
import type { LanesOut } from "../api/schema";
import { asDuration } from "../charts/scale";
import { ErrorNote } from "../components/ErrorNote";
import { SearchInput } from "../components/SearchInput";
import { Segments } from "../components/Segments";
import { usePageShortcuts } from "../components/shortcuts";
import { useTicking } from "../components/Time";
import { NO_BANDS } from "../lib/bands";
import { serverTime } from "../lib/clock";
import { count } from "../lib/text";
import { parseDuration } from "../lib/time";
import { AHEAD, DEFAULT_RANGE_MS, MAX_RANGE_MS, MIN_RANGE_MS, viewOf } from "../lib/timeline";
import { useTitle } from "../lib/useTitle";
import { useUrlState } from "../lib/useUrlState";
import { NamespaceRehearsal } from "../rehearsal/NamespaceRehearsal";
import { Axis } from "../timeline/Axis";
import { Legend } from "../timeline/Legend";
import { Events } from "../timeline/Report";
import { INITIAL_LANES, MAX_LANES, useLanes } from "../timeline/useLanes";

const PRESETS = ["15m", "1h", "6h", "24h", "3d", "7d", "14d"];
/** With more active jobs than this, the user has to start the 12-month simulation manually. */
const MAX_JOBS_TO_AUTO_RUN = 500;

export default function Timeline() {
  useTitle("Timeline");
  const [params, change] = useUrlState();
  const range = clamp(parseDuration(params.get("range") ?? ""));
  const fixed = params.get("at") ? Date.parse(params.get("at") as string) : Number.NaN;
  const following = Number.isNaN(fixed);
  // Advance the current time in steps that are too small to appear as jumps.
  const tickMs = Math.max(5_000, range / 240);
  const now = useTicking(() => Math.floor(serverTime.now() / tickMs) * tickMs);
  const center = following ? now : fixed;
  const view = useMemo(() => viewOf(center, range, now), [center, range, now]);

  const timeline = useQuery(
    timelineQuery(
      new Date(view.since).toISOString(),
      new Date(view.until).toISOString(),
      asDuration(view.step),
    ),
  );
  const bands = useQuery(
    bandsQuery({
      since: new Date(view.since).toISOString(),
      until: new Date(view.until).toISOString(),
    }),
  );
  const text = params.get("text") ?? "";
  const [more, setMore] = useState(false);
  const lanes = useLanes(view, text, more ? MAX_LANES : INITIAL_LANES);

  const active = useQuery(statsQuery("1h", "1m")).data?.jobs.active;

  const setView = (at: number | null, length: number) =>
    change({
      at: at === null ? null : new Date(Math.round(at)).toISOString(),
      range: formatRange(clamp(length)),
    });
  const pan = (part: number) => setView(center + range * part, range);
  const zoom = (factor: number) => setView(following ? null : center, range * factor);
  usePageShortcuts({
    ArrowLeft: () => pan(-0.25),
    ArrowRight: () => pan(0.25),
    "+": () => zoom(0.5),
    "-": () => zoom(2),
    "0": () => setView(null, DEFAULT_RANGE_MS),
  });

  return (
    <>
      <div className="page-head">
        <h1>Timeline</h1>
        <div className="actions" style={{ alignItems: "center" }}>
          <Segments
            data={PRESETS}
            value={PRESETS.find((preset) => parseDuration(preset) === range) ?? ""}
            onChange={(value) => setView(following ? null : center, parseDuration(value))}
            label="Time range"
          />
          <Button.Group>
            <ToolButton
              label="Earlier (←)"
              icon={<IconChevronLeft size={15} aria-hidden="true" />}
              onClick={() => pan(-0.5)}
            />
            <Button variant="default" disabled={following} onClick={() => setView(null, range)}>
              Now
            </Button>
            <ToolButton
              label="Later (→)"
              icon={<IconChevronRight size={15} aria-hidden="true" />}
              onClick={() => pan(0.5)}
            />
          </Button.Group>
          <Button.Group>
            <ToolButton
              label="Zoom out (-)"
              icon={<IconMinus size={15} aria-hidden="true" />}
              onClick={() => zoom(2)}
              disabled={range >= MAX_RANGE_MS}
            />
            <ToolButton
              label="Zoom in (+)"
              icon={<IconPlus size={15} aria-hidden="true" />}
              onClick={() => zoom(0.5)}
              disabled={range <= MIN_RANGE_MS}
            />
          </Button.Group>
        </div>
      </div>
      {timeline.error && !timeline.data ? (
        <ErrorNote error={timeline.error} retry={() => void timeline.refetch()} />
      ) : (
        <div className="panel" style={{ overflow: "hidden" }}>
          {lanes.data && <Events report={lanes.data.report} now={now} />}
          <Axis
            data={timeline.data}
            lanes={lanes.shown}
            bands={bands.data?.items ?? NO_BANDS}
            search={
              <>
                <SearchInput
                  label="Search timeline"
                  value={text}
                  onChange={(value) => change({ text: value })}
                />
                <LaneCount lanes={lanes.data} more={more} setMore={setMore} />
              </>
            }
            emptyText={emptyText(lanes.data, text)}
            view={view}
            now={now}
            onSelect={(from, to) => {
              const length = (to - from) / (1 + AHEAD);
              setView(from + length, length);
            }}
          />
          <Legend />
          {lanes.error && <ErrorNote error={lanes.error} retry={() => void lanes.refetch()} />}
        </div>
      )}
      <div style={{ marginTop: 14 }}>
        <NamespaceRehearsal
          autoRun={active !== undefined && active <= MAX_JOBS_TO_AUTO_RUN}
          onShow={(at) => {
            setView(at, 3_600_000);
            window.scrollTo(0, 0);
          }}
        />
      </div>
    </>
  );
}

/** Shows how many jobs and monitors have a lane, and how many the server left out. */
function LaneCount({
  lanes,
  more,
  setMore,
}: {
  lanes: LanesOut | undefined;
  more: boolean;
  setMore: (more: boolean) => void;
}) {
  if (!lanes) return null;
  const { total: jobs, monitors_total: monitors, left_out: leftOut } = lanes;
  const shown = lanes.items.length + lanes.one_off.length + lanes.monitors.length;
  const all = [(jobs || !monitors) && count(jobs, "job"), monitors && count(monitors, "monitor")]
    .filter(Boolean)
    .join(" and ");
  const others = leftOut > 0 ? `at least ${count(leftOut, "other")}` : "others";
  return (
    <>
      <span className="dim">
        {shown < jobs + monitors ? `${shown.toLocaleString("en")} of ${all}` : all}
        {(leftOut > 0 || lanes.monitors_left_out) && `; ${others} not shown; search to find them`}
      </span>
      {shown < jobs + monitors && !more && (
        <Button variant="default" size="compact-xs" onClick={() => setMore(true)}>
          Show {Math.max(jobs, monitors) <= MAX_LANES ? "all" : "more"}
        </Button>
      )}
    </>
  );
}

function emptyText(lanes: LanesOut | undefined, text: string): string {
  if (lanes?.left_out) {
    return `No activity found. Use search to include at least ${count(lanes.left_out, "more job")}.`;
  }
  return text
    ? `Nothing that matches “${text}” has activity in this range.`
    : "No past or upcoming runs in this range.";
}

function ToolButton({
  label,
  icon,
  onClick,
  disabled = false,
}: {
  label: string;
  icon: React.ReactNode;
  onClick: () => void;
  disabled?: boolean;
}) {
  return (
    <ActionIcon
      variant="default"
      size={30}
      onClick={onClick}
      disabled={disabled}
      aria-label={label}
      data-tip={label}
    >
      {icon}
    </ActionIcon>
  );
}

function clamp(range: number): number {
  if (Number.isNaN(range)) return DEFAULT_RANGE_MS;
  return Math.min(MAX_RANGE_MS, Math.max(MIN_RANGE_MS, range));
}

function formatRange(range: number): string {
  for (const [unit, size] of [
    ["d", 86_400_000],
    ["h", 3_600_000],
    ["m", 60_000],
  ] as const) {
    if (range % size === 0 && (unit !== "d" || range > 86_400_000)) return `${range / size}${unit}`;
  }
  return `${Math.max(1, Math.round(range / 60_000))}m`;
}
