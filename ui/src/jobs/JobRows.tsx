import { IconArrowDown, IconArrowUp } from "@tabler/icons-react";
import { useEffect, useMemo, useRef, useState } from "react";
import { useNavigate } from "react-router";
import { useSilences } from "../alerts/useSilences";
import type { Chunks } from "../api/chunks";
import type { JobOut } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { SelectAll, type Selection } from "../components/selection";
import type { JobAction } from "../components/useJobActions";
import { useRowKeys } from "../components/useRowKeys";
import { useWindowRows } from "../components/useWindowRows";
import { WindowRows } from "../components/WindowRows";
import { JobRow, jobPath, type RowHandlers } from "./JobRow";
import type { Sort } from "./query";
import { type MenuTarget, RowMenu } from "./RowMenu";
import { useRecent } from "./useRecent";

const ROW_HEIGHT = 50;
const PHONE_ROW_HEIGHT = 72;

/** The virtualized table of jobs. */
export function JobRows({
  list,
  sort,
  onSort,
  selection,
  onTag,
  onAction,
}: {
  list: Chunks<JobOut>;
  sort: Sort;
  onSort: (sort: Sort) => void;
  selection: Selection<JobOut>;
  onTag: (tag: string) => void;
  onAction: (action: JobAction, job: JobOut) => void;
}) {
  const navigate = useNavigate();
  const [menu, setMenu] = useState<MenuTarget | null>(null);
  const viewport = useWindowRows({
    count: list.count,
    height: ROW_HEIGHT,
    phoneHeight: PHONE_ROW_HEIGHT,
    show: list.show,
  });
  const recent = useRecent(list, viewport.first, viewport.last);
  const silences = useSilences(
    "job",
    viewport.rows.map(({ index }) => list.at(index)?.id),
  );
  const { toggle } = selection;
  const currentRow = useRowKeys({
    length: list.count,
    scrollTo: (index) => viewport.scrollTo(index),
    open: (index) => {
      const job = list.at(index);
      if (job) void navigate(jobPath(job));
    },
    toggle: (index) => {
      const job = list.at(index);
      if (job) toggle(job);
    },
    clear: selection.clear,
  });

  // Stable handlers keep the memoized rows from rendering again while scrolling.
  const latest = useRef({ toggle, onTag });
  useEffect(() => {
    latest.current = { toggle, onTag };
  });
  const handlers = useMemo<RowHandlers>(
    () => ({
      toggle: (job) => latest.current.toggle(job),
      tag: (tag) => latest.current.onTag(tag),
      menu: (job, button) => setMenu({ job, button }),
    }),
    [],
  );

  return (
    <div className="panel" role="table" aria-label="Jobs" aria-rowcount={list.count + 1}>
      <HeaderRow sort={sort} onSort={onSort} selection={selection} />
      <WindowRows
        list={list}
        viewport={viewport}
        empty="No jobs match the filters."
        row={(job, position) => (
          <JobRow
            key={job.id}
            job={job}
            recent={recent.get(job.id)}
            silence={silences.find((silence) => silence.subject_ids.includes(job.id))}
            index={position.index}
            selected={selection.has(job)}
            current={position.index === currentRow}
            phone={viewport.phone}
            top={position.top}
            height={position.height}
            handlers={handlers}
          />
        )}
      />
      {list.error && <ErrorNote error={list.error} retry={list.retry} />}
      {menu && (
        <RowMenu
          key={menu.job.id}
          opened={menu}
          onClose={() => setMenu(null)}
          onAction={onAction}
        />
      )}
    </div>
  );
}

function HeaderRow({
  sort,
  onSort,
  selection,
}: {
  sort: Sort;
  onSort: (sort: Sort) => void;
  selection: Selection<JobOut>;
}) {
  return (
    <div role="rowgroup">
      <div className="vhead jobs-grid" role="row" aria-rowindex={1}>
        <span role="columnheader">
          <SelectAll selection={selection} label="Select all loaded jobs" />{" "}
        </span>
        <SortableHeader field="name" label="Job" sort={sort} onSort={onSort} />
        <span role="columnheader">Schedule</span>
        <SortableHeader field="next_fire_at" label="Next run" sort={sort} onSort={onSort} />
        <SortableHeader field="last_result" label="Recent results" sort={sort} onSort={onSort} />
        <span className="right" role="columnheader">
          Success
        </span>
        <span className="right wide" role="columnheader">
          p95
        </span>
        <span className="wide" role="columnheader">
          Last
        </span>
        <span role="columnheader">
          <span className="sr-only">Actions</span>
        </span>
      </div>
    </div>
  );
}

const SORT_LABELS: Record<"name" | "next_fire_at" | "last_result", string> = {
  name: "Sort by job",
  next_fire_at: "Sort by next run",
  last_result: "Sort by recent results, failing first",
};

function SortableHeader({
  field,
  label,
  sort,
  onSort,
}: {
  field: keyof typeof SORT_LABELS;
  label: string;
  sort: Sort;
  onSort: (sort: Sort) => void;
}) {
  const ascending = sort === field;
  const active = ascending || sort === `-${field}`;
  return (
    <span
      role="columnheader"
      aria-sort={active ? (ascending ? "ascending" : "descending") : undefined}
    >
      <button
        type="button"
        className="sort"
        data-on={active}
        aria-label={ascending ? `${SORT_LABELS[field]}, reversed` : SORT_LABELS[field]}
        onClick={() => onSort(ascending ? `-${field}` : field)}
      >
        {label}
        {active &&
          (ascending ? (
            <IconArrowUp size={12} aria-hidden="true" />
          ) : (
            <IconArrowDown size={12} aria-hidden="true" />
          ))}
      </button>
    </span>
  );
}
