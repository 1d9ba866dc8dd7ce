import type { GridColumnOut, GridOut } from "../api/schema";
import { clockTime, DAY, dateOf, formatDay, HOUR, MINUTE } from "../lib/time";
import { needsAttention } from "./states";

export interface Position {
  row: number;
  column: number;
}

/** Identifies a column, whose index changes when a new period arrives. */
export function columnKey(column: GridColumnOut): string {
  return `${column.fire_time}/${column.trigger_id}`;
}

/**
 * The cell that is selected at first: the job's newest period that needs attention, or else that of
 * the first row that has one, or else the job's newest. Extra runs come last, because their
 * repair could repeat scheduled work.
 */
export function initialPosition({ rows, columns }: GridOut, jobId: string): Position {
  const own = Math.max(
    0,
    rows.findIndex(({ id }) => id === jobId),
  );
  for (const row of [own, ...rows.keys()]) {
    const column =
      rows[row]?.cells.findLastIndex((cell) => cell && !cell.extra && needsAttention(cell)) ?? -1;
    if (column >= 0) return { row, column };
  }
  const newest = columns.findLastIndex((_, column) => !rows[own]?.cells[column]?.extra);
  return { row: own, column: newest >= 0 ? newest : columns.length - 1 };
}

/** Whether the grid shows that these jobs have done or marked all periods from `first` to `last`. */
export function showsAllDone(
  { rows, columns, next_cursor }: GridOut,
  jobIds: readonly string[],
  { first, last }: { first: string; last: string },
): boolean {
  const times = columns.map((column) => Date.parse(column.fire_time));
  const [from, to] = [Date.parse(first), Date.parse(last)];
  if (next_cursor !== null && !times.some((time) => time <= from)) return false;
  const inRange = times.map((time) => from <= time && time <= to);
  return jobIds.every((jobId) => {
    const row = rows.find(({ id }) => id === jobId);
    const cells = row?.cells.filter((cell, column) => cell && inRange[column]) ?? [];
    return cells.length > 0 && cells.every((cell) => cell?.status === "done" || cell?.mark);
  });
}

const PAGE_STEP = 10;

/** Where a key moves the selection, as in the ARIA grid pattern; `null` for other keys. */
export function movePosition(
  { row, column }: Position,
  key: string,
  last: Position,
): Position | null {
  const moves: Record<string, Position> = {
    ArrowLeft: { row, column: column - 1 },
    ArrowRight: { row, column: column + 1 },
    ArrowUp: { row: row - 1, column },
    ArrowDown: { row: row + 1, column },
    PageUp: { row: row - PAGE_STEP, column },
    PageDown: { row: row + PAGE_STEP, column },
    Home: { row, column: 0 },
    End: { row, column: last.column },
  };
  const to = moves[key];
  if (!to) return null;
  const clamp = (value: number, max: number) => Math.min(Math.max(value, 0), max);
  return { row: clamp(to.row, last.row), column: clamp(to.column, last.column) };
}

export interface Axis {
  /** A short label for each column, such as the day of the month. */
  labels: string[];
  /** Runs of columns with the same larger unit, such as the month. */
  groups: { label: string; start: number; span: number }[];
}

/** Labels the columns in the largest unit that tells their scheduled times apart. */
export function axisOf(columns: readonly GridColumnOut[], zone: string): Axis {
  const times = columns
    .filter((column) => !column.trigger_id)
    .map((column) => Date.parse(column.fire_time));
  const gaps = times.slice(1).map((time, index) => time - (times[index] as number));
  const gap = gaps.length ? Math.min(...gaps) : HOUR;
  const axis: Axis = { labels: [], groups: [] };
  columns.forEach((column, start) => {
    const [label, unit] = splitTime(Date.parse(column.fire_time), zone, gap);
    axis.labels.push(unit);
    const group = axis.groups.at(-1);
    if (group?.label === label) group.span += 1;
    else axis.groups.push({ label, start, span: 1 });
  });
  return axis;
}

function splitTime(at: number, zone: string, gap: number): [group: string, unit: string] {
  const [, day = "", month = ""] = formatDay(at, zone).split(" ");
  const [hour = "", minute, second] = clockTime(at, zone).split(":");
  const year = dateOf(at, zone).slice(0, 4);
  // Months differ in length, and so do days when the clocks change.
  if (gap >= 25 * DAY) return [year, month];
  if (gap >= 22 * HOUR) return [`${month} ${year}`, day];
  if (gap >= HOUR) return [`${day} ${month}`, `${hour}h`];
  if (gap >= MINUTE) return [`${day} ${month}, ${hour}h`, `:${minute}`];
  return [`${hour}:${minute}`, `:${second}`];
}
