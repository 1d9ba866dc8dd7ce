import { memo, useCallback, useEffect, useRef } from "react";
import { useNavigate } from "react-router";
import { SilenceMark } from "../alerts/Silenced";
import { useSilences } from "../alerts/useSilences";
import type { Chunks } from "../api/chunks";
import type { ActiveSilenceOut, MonitorOut } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { HealthBadge } from "../components/HealthBadge";
import { NameLink } from "../components/NameLink";
import { RowCheckbox } from "../components/RowCheckbox";
import { SelectAll, type Selection } from "../components/selection";
import { RelTime, useTicking } from "../components/Time";
import { useRowKeys } from "../components/useRowKeys";
import { useWindowRows } from "../components/useWindowRows";
import { type RowPosition, rowStyle, WindowRows } from "../components/WindowRows";
import { serverTime } from "../lib/clock";
import { hrefOf } from "../lib/namespace";
import { useZone } from "../lib/prefs";
import { formatMillis } from "../lib/time";
import { describeHealth, healthDisplay } from "./labels";
import { monitorPath } from "./paths";

const ROW_HEIGHT = 50;
const PHONE_ROW_HEIGHT = 58;

/** The virtualized table of monitors. */
export function MonitorRows({
  list,
  selection,
  onTag,
}: {
  list: Chunks<MonitorOut>;
  selection: Selection<MonitorOut>;
  onTag: (tag: string) => void;
}) {
  const navigate = useNavigate();
  const viewport = useWindowRows({
    count: list.count,
    height: ROW_HEIGHT,
    phoneHeight: PHONE_ROW_HEIGHT,
    show: list.show,
  });
  const silences = useSilences(
    "monitor",
    viewport.rows.map(({ index }) => list.at(index)?.id),
  );
  const current = useRowKeys({
    length: list.count,
    scrollTo: (index) => viewport.scrollTo(index),
    open: (index) => {
      const monitor = list.at(index);
      if (monitor) void navigate(monitorPath(monitor));
    },
    toggle: (index) => {
      const monitor = list.at(index);
      if (monitor) selection.toggle(monitor);
    },
    clear: selection.clear,
  });
  // Stable callbacks keep the memoized rows from rendering again while scrolling.
  const latest = useRef({ onTag, selection });
  useEffect(() => {
    latest.current = { onTag, selection };
  });
  const filterByTag = useCallback((tag: string) => latest.current.onTag(tag), []);
  const toggle = useCallback((monitor: MonitorOut) => latest.current.selection.toggle(monitor), []);
  return (
    <div className="panel" role="table" aria-label="Monitors" aria-rowcount={list.count + 1}>
      <div role="rowgroup">
        <div className="vhead monitors-grid" role="row" aria-rowindex={1}>
          <span role="columnheader">
            <SelectAll selection={selection} label="Select all loaded monitors" />
          </span>
          <span role="columnheader">Health</span>
          <span role="columnheader">Monitor</span>
          <span role="columnheader" className="wide">
            Schedule
          </span>
          <span role="columnheader">Last report</span>
          <span role="columnheader">Next due</span>
          <span role="columnheader" className="right">
            Duration
          </span>
        </div>
      </div>
      <WindowRows
        list={list}
        viewport={viewport}
        empty="No monitors match the filters."
        row={(monitor, position) => (
          <Row
            key={monitor.id}
            monitor={monitor}
            silence={silences.find((silence) => silence.subject_ids.includes(monitor.id))}
            {...position}
            current={position.index === current}
            phone={viewport.phone}
            selected={selection.has(monitor)}
            onToggle={toggle}
            onTag={filterByTag}
          />
        )}
      />
      {list.error && <ErrorNote error={list.error} retry={list.retry} />}
    </div>
  );
}

interface RowProps extends RowPosition {
  monitor: MonitorOut;
  silence: ActiveSilenceOut | undefined;
  current: boolean;
  phone: boolean;
  selected: boolean;
  onToggle: (monitor: MonitorOut) => void;
  onTag: (tag: string) => void;
}

const Row = memo(function Row(props: RowProps) {
  const { monitor, silence, index, top, height, current, phone, selected, onToggle, onTag } = props;
  return (
    <div
      role="row"
      aria-rowindex={index + 2}
      className="vrow monitors-grid"
      style={rowStyle({ top, height })}
      data-current={current || undefined}
      data-selected={selected}
      data-monitor={monitor.name}
    >
      <span role="cell">
        <RowCheckbox
          checked={selected}
          onChange={() => onToggle(monitor)}
          label={`Select ${monitor.name}`}
        />
      </span>
      <span role="cell">
        <HealthBadge health={monitor.health} />
      </span>
      <div className="cut" role="cell">
        <div className="name-line">
          <SilenceMark silence={silence} />
          <NameLink
            className="job-name"
            name={monitor.title || monitor.name}
            href={hrefOf(monitorPath(monitor))}
          />
          {!phone && (
            <span className="cut name-tags">
              {monitor.tags.slice(0, 3).map((tag) => (
                <button
                  key={tag}
                  type="button"
                  className="tag"
                  tabIndex={-1}
                  onClick={() => onTag(tag)}
                  aria-label={`Filter by tag ${tag}`}
                >
                  {tag}
                </button>
              ))}
            </span>
          )}
        </div>
        <Subtitle monitor={monitor} />
      </div>
      {!phone && (
        <>
          <span className="dim two-lines wide" role="cell" data-tip={monitor.schedule?.description}>
            {monitor.schedule?.description ?? "No schedule"}
          </span>
          <span className="num" role="cell">
            <RelTime at={monitor.last_report_at} none="never" />
          </span>
          <span className="num" role="cell">
            <RelTime at={monitor.due_at} none="–" />
          </span>
          <span className="right num" role="cell">
            {formatMillis(monitor.last_duration_ms)}
          </span>
        </>
      )}
    </div>
  );
});

/** The line below the name: the problem, the current run, or the description. */
function Subtitle({ monitor }: { monitor: MonitorOut }) {
  const zone = useZone();
  const condition = useTicking(() => describeHealth(monitor, zone, serverTime.now()));
  const { runs, description, title, name, error } = monitor;
  if (monitor.health !== "up") {
    return (
      <div className="cut small">
        <span className={`tone-${healthDisplay(monitor.health).tone}`}>{condition}</span>
        {monitor.health === "down" && error && <span className="dim"> · {error}</span>}
      </div>
    );
  }
  return (
    <div className="cut small dim">
      {runs.length > 0 ? (
        <span className="tone-busy">
          Running, started <RelTime at={runs[0]?.started_at} />
        </span>
      ) : (
        description || (title ? name : condition)
      )}
    </div>
  );
}
