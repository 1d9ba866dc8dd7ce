import { IconActivityHeartbeat, IconPlayerPause, IconPlayerTrackNext } from "@tabler/icons-react";
import { type KeyboardEvent, type MouseEvent, memo, useMemo, useRef } from "react";
import { useNavigate } from "react-router";
import type { GridCellOut, GridOut, GridRowOut } from "../api/schema";
import { hrefOf } from "../lib/namespace";
import { pagePath } from "../lib/paths";
import { axisOf, columnKey, movePosition, type Position } from "./grid";
import { formatPeriod, STATUSES, shownStatus } from "./states";

/** A narrower group has no room for its label, unless it is the last. */
const MIN_LABELLED_SPAN = 3;

interface Props {
  grid: GridOut;
  jobId: string;
  selected: Position;
  onSelect: (position: Position) => void;
}

/** The jobs of a chain by periods. It has one tab stop, and the arrow keys move the selection. */
export function PeriodCells({ grid, jobId, selected, onSelect }: Props) {
  const { rows, columns, timezone } = grid;
  const navigate = useNavigate();
  const box = useRef<HTMLDivElement>(null);
  const axis = useMemo(() => axisOf(columns, timezone), [columns, timezone]);
  const headers = useMemo(
    () =>
      columns.map((column) => ({
        key: columnKey(column),
        triggered: column.trigger_id !== null,
        title: (column.trigger_id ? "On demand, " : "") + formatPeriod(column.fire_time, timezone),
      })),
    [columns, timezone],
  );

  const onClick = (event: MouseEvent) => {
    const { row, column } =
      (event.target as Element).closest<HTMLElement>("[data-column]")?.dataset ?? {};
    if (row && column) onSelect({ row: Number(row), column: Number(column) });
  };
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.altKey || event.metaKey || !(event.target as Element).matches("[data-column]"))
      return;
    const run = rows[selected.row]?.cells[selected.column]?.executions[0];
    if (event.key === "Enter" && run) void navigate(`/executions/${run.id}`);
    const to = movePosition(selected, event.key, {
      row: rows.length - 1,
      column: columns.length - 1,
    });
    if (!to) return;
    event.preventDefault();
    onSelect(to);
    const cell = box.current?.querySelector<HTMLElement>(
      `[data-row="${to.row}"][data-column="${to.column}"]`,
    );
    cell?.focus({ preventScroll: true });
    cell?.scrollIntoView({ block: "nearest", inline: "nearest" });
  };

  return (
    <div
      ref={box}
      className="period-grid"
      role="grid"
      aria-label="Jobs by periods"
      onClick={onClick}
      onKeyDown={onKeyDown}
    >
      <div className="period-row period-groups" aria-hidden="true">
        <span className="period-name" />
        {axis.groups.map(({ label, start, span }) => (
          <span key={start} style={{ width: `calc(${span} * var(--cell))` }}>
            {(span >= MIN_LABELLED_SPAN || start + span === columns.length) && <span>{label}</span>}
          </span>
        ))}
      </div>
      <div className="period-row period-axis" role="row">
        <span className="period-name" role="columnheader">
          <span className="sr-only">Job</span>
        </span>
        {headers.map(({ key, title, triggered }, index) => (
          <span key={key} role="columnheader" data-tip={title} data-on={index === selected.column}>
            <span className="sr-only">{title}</span>
            <span aria-hidden="true">
              {triggered ? <IconPlayerTrackNext size={11} /> : axis.labels[index]}
            </span>
          </span>
        ))}
      </div>
      {rows.map((row, index) => (
        <Row
          key={row.id}
          row={row}
          index={index}
          headers={headers}
          isCurrent={row.id === jobId}
          selected={index === selected.row ? selected.column : -1}
        />
      ))}
    </div>
  );
}

interface RowProps {
  row: GridRowOut;
  index: number;
  headers: readonly { key: string; title: string }[];
  isCurrent: boolean;
  /** The selected column, or -1. */
  selected: number;
}

/** A cell is one plain element, because a grid has over a thousand. */
const Row = memo(function Row({ row, index, headers, isCurrent, selected }: RowProps) {
  return (
    <div className="period-row" role="row" data-current={isCurrent || undefined}>
      <span className="period-name" role="rowheader">
        <a className="name cut" href={hrefOf(pagePath(row))} tabIndex={-1} data-tip={row.name}>
          {row.name}
        </a>
        {row.kind === "monitor" && (
          <IconActivityHeartbeat size={13} role="img" aria-label="Monitor" />
        )}
        {row.paused && (
          <IconPlayerPause size={13} className="tone-warn" role="img" aria-label="Paused" />
        )}
      </span>
      {headers.map(({ key, title }, column) => {
        const cell = row.cells[column];
        const label = `${row.name}, ${title}: ${describeCell(cell)}`;
        return (
          <span
            key={key}
            role="gridcell"
            tabIndex={column === selected ? 0 : -1}
            aria-selected={column === selected}
            aria-label={label}
            data-tip={cell ? label : undefined}
            data-row={index}
            data-column={column}
            data-period={cell ? shownStatus(cell) : undefined}
            data-several={(cell && cell.count > 1) || undefined}
          />
        );
      })}
    </div>
  );
});

function describeCell(cell: GridCellOut | null | undefined): string {
  return cell ? `${STATUSES[shownStatus(cell)]}. ${cell.description}` : "No period";
}
