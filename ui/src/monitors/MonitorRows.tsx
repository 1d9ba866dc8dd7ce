import { memo, useEffect, useMemo, useRef } from "react";
import { useNavigate } from "react-router";
import { SilenceMark } from "../alerts/Silenced";
import { useSilences } from "../alerts/useSilences";
import type { Chunks } from "../api/chunks";
import type { ActiveSilenceOut, MonitorOut } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { RelTime, useTicking } from "../components/Time";
import { useRowKeys } from "../components/useRowKeys";
import { useWindowRows } from "../components/useWindowRows";
import { type RowPosition, rowStyle, WindowRows } from "../components/WindowRows";
import { serverTime } from "../lib/clock";
import { hrefOf } from "../lib/namespace";
import { useZone } from "../lib/prefs";
import { formatMillis } from "../lib/time";
import { HealthBadge } from "./HealthBadge";
import { describeHealth, healthDisplay } from "./labels";
import { monitorPath } from "./paths";

const ROW_HEIGHT = 48;
const PHONE_ROW_HEIGHT = 58;

/** The virtualized table of monitors. */
export function MonitorRows({
  list,
  onTag,
}: {
  list: Chunks<MonitorOut>;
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
  });
  // A stable callback keeps the memoized rows from rendering again while scrolling.
  const latest = useRef(onTag);
  useEffect(() => {
    latest.current = onTag;
  });
  const tag = useMemo(() => (name: string) => latest.current(name), []);
  return (
    <div className="panel" role="table" aria-label="Monitors" aria-rowcount={list.count + 1}>
      <div role="rowgroup">
        <div className="vhead monitors-grid" role="row" aria-rowindex={1}>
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
            onTag={tag}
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
  onTag: (tag: string) => void;
}

const Row = memo(function Row(props: RowProps) {
  const { monitor, silence, index, top, height, current, phone, onTag } = props;
  return (
    <div
      role="row"
      aria-rowindex={index + 2}
      className="vrow monitors-grid"
      style={rowStyle({ top, height })}
      data-current={current || undefined}
      data-monitor={monitor.name}
    >
      <span role="cell">
        <HealthBadge health={monitor.health} />
      </span>
      <div className="cut" role="cell">
        <div className="cut">
          <SilenceMark silence={silence} />
          <a className="name job-name" href={hrefOf(monitorPath(monitor))}>
            {monitor.title || monitor.name}
          </a>{" "}
          {!phone &&
            monitor.tags.slice(0, 3).map((tag) => (
              <span key={tag}>
                <button
                  type="button"
                  className="tag"
                  tabIndex={-1}
                  onClick={() => onTag(tag)}
                  aria-label={`Filter by tag ${tag}`}
                >
                  {tag}
                </button>{" "}
              </span>
            ))}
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
