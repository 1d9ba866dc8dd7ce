import { Button } from "@mantine/core";
import { IconChevronLeft, IconChevronRight } from "@tabler/icons-react";
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { type CSSProperties, useState } from "react";
import type { GridOut } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { Panel, SkeletonLines } from "../components/Panel";
import { columnKey, initialPosition, type Position } from "./grid";
import { PeriodBadge } from "./PeriodBadge";
import { PeriodCells } from "./PeriodCells";
import { PeriodDetails } from "./PeriodDetails";
import { periodGridQuery } from "./queries";
import { CHECK_HELP, type PeriodStatus, STATUSES } from "./states";
import { usePager } from "./usePager";

type Pager = ReturnType<typeof usePager>;

/** The periods of a job and of its relatives, with the details of the selected one. */
export function PeriodGrid({ jobId }: { jobId: string }) {
  const pager = usePager();
  const {
    data: grid,
    error,
    isPending,
    refetch,
  } = useQuery({ ...periodGridQuery(jobId, pager.cursor), placeholderData: keepPreviousData });
  return (
    <Panel title="Periods" flush aside={grid && <PagerButtons grid={grid} pager={pager} />}>
      {error && (
        <div className="panel-body">
          <ErrorNote error={error} retry={() => void refetch()} />
        </div>
      )}
      {isPending && <SkeletonLines count={4} />}
      {grid?.columns.length === 0 && (
        <div className="blank">
          {pager.cursor ? "No older periods." : "No periods yet. They appear when the job is due."}
        </div>
      )}
      {grid && grid.columns.length > 0 && <GridView grid={grid} jobId={jobId} pager={pager} />}
    </Panel>
  );
}

function PagerButtons({ grid, pager }: { grid: GridOut; pager: Pager }) {
  const hasOlder = pager.hidesOlder || grid.next_cursor !== null;
  const look = { variant: "default", size: "compact-xs", h: 24 };
  return (
    <div className="period-aside">
      {grid.timezone}
      {(hasOlder || pager.hasNewer) && (
        <Button.Group>
          <Button
            {...look}
            leftSection={<IconChevronLeft size={13} aria-hidden="true" />}
            disabled={!hasOlder}
            onClick={() => pager.older(grid.next_cursor)}
          >
            Older
          </Button>
          <Button
            {...look}
            rightSection={<IconChevronRight size={13} aria-hidden="true" />}
            disabled={!pager.hasNewer}
            onClick={pager.newer}
          >
            Newer
          </Button>
        </Button.Group>
      )}
    </div>
  );
}

function GridView({ grid, jobId, pager }: { grid: GridOut; jobId: string; pager: Pager }) {
  // Ids and not indexes, so that a live update does not move the selection to another period.
  const [chosen, setChosen] = useState<{ row?: string; column?: string; byUser?: boolean }>({});
  const keys = grid.columns.map(columnKey);
  const found = {
    row: grid.rows.findIndex(({ id }) => id === chosen.row),
    column: keys.indexOf(chosen.column ?? ""),
  };
  const isChosen = found.row >= 0 && found.column >= 0;
  const selected = isChosen ? found : initialPosition(grid, jobId);
  const row = grid.rows[selected.row];
  const longestName = Math.max(...grid.rows.map(({ name }) => name.length));
  const select = (to: Position, byUser = true) =>
    setChosen({ row: grid.rows[to.row]?.id, column: keys[to.column], byUser });
  return (
    // Once the focus is in the grid or its details, the initial selection must not move either.
    <div data-chosen={chosen.byUser} onFocusCapture={() => isChosen || select(selected, false)}>
      <div
        className="period-scroll"
        style={{ "--letters": longestName } as CSSProperties}
        ref={pager.box}
        onScroll={pager.measure}
      >
        <PeriodCells grid={grid} jobId={jobId} selected={selected} onSelect={select} />
      </div>
      <ul className="period-legend" aria-label="Legend">
        {(Object.keys(STATUSES) as PeriodStatus[]).map((status) => (
          <li key={status}>
            <PeriodBadge status={status} />
          </li>
        ))}
        {grid.more_jobs && (
          <li className="period-more">The chain has more jobs than these {grid.rows.length}.</li>
        )}
        <li className="period-help">
          A period is the work for one scheduled time or request, however many runs it takes.{" "}
          {CHECK_HELP}
        </li>
      </ul>
      {row && (
        <PeriodDetails row={row} cell={row.cells[selected.column] ?? null} zone={grid.timezone} />
      )}
    </div>
  );
}
