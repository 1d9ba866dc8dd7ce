import { Button, Text } from "@mantine/core";
import { modals } from "@mantine/modals";
import { notifications } from "@mantine/notifications";
import { IconPlayerTrackNext } from "@tabler/icons-react";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { Link } from "react-router";
import { messageOf } from "../api/problem";
import { jobMutations } from "../api/queries";
import type { GridCellOut, GridRowOut, JobPeriodOut } from "../api/schema";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import { StateMark } from "../components/State";
import { RelTime } from "../components/Time";
import { parentPage } from "../dependencies/parents";
import { AT_MOST_ONCE_WARNING, reasonLabel, triggerLabel } from "../lib/labels";
import { formatParams } from "../lib/runs";
import { count } from "../lib/text";
import { PeriodBadge } from "./PeriodMark";
import { GRIDS } from "./queries";
import { canRunPeriod, formatPeriod, shownStateOf } from "./states";

/** The selected cell of the grid: its state, the reason, and links to its runs. */
export function PeriodDetails({
  row,
  cell,
  zone,
}: {
  row: GridRowOut;
  cell: GridCellOut | null;
  zone: string;
}) {
  const name = (
    <Link className="name wrap" to={parentPage(row)}>
      {row.name}
    </Link>
  );
  return (
    <section className="period-details" aria-label="Selected period">
      {cell ? (
        <>
          <div className="grow">
            <div className="period-title">
              <PeriodBadge state={shownStateOf(cell)} />
              {name}
              <span className="num">{formatPeriod(cell.fire_time, zone)}</span>
              {cell.nominal_time !== cell.fire_time && (
                <span className="dim">moved from {formatPeriod(cell.nominal_time, zone)}</span>
              )}
              {cell.params && <span className="dim wrap">{formatParams(cell)}</span>}
            </div>
            <div className="wrap">
              {cell.description}
              {cell.count > 1 && (
                <span className="dim">
                  {" "}
                  Of the {count(cell.count, "period")} in this cell, it most needs attention.
                </span>
              )}
            </div>
            <Runs period={cell} />
          </div>
          {row.kind === "job" && canRunPeriod(cell) && (
            <RunPeriod row={row} period={cell} zone={zone} />
          )}
        </>
      ) : (
        <div className="dim">{name} has no period in this column.</div>
      )}
    </section>
  );
}

function Runs({ period }: { period: JobPeriodOut }) {
  if (period.executions.length === 0) return null;
  return (
    <ul className="period-runs" aria-label="Runs">
      {period.executions.map((run) => (
        <li key={run.id}>
          <StateMark state={run.state} />
          <Link className="link" to={`/executions/${run.id}`}>
            {triggerLabel(run)}
            {run.finished_at && (
              <>
                , ended <RelTime at={run.finished_at} />
              </>
            )}
          </Link>
          {run.finished_at && run.reason && <span className="dim">{reasonLabel(run.reason)}</span>}
        </li>
      ))}
    </ul>
  );
}

function RunPeriod({ row, period, zone }: { row: GridRowOut; period: JobPeriodOut; zone: string }) {
  const client = useQueryClient();
  const { refusal } = useSession();
  // The request is an argument, because the selection may change while the dialog is open.
  const trigger = useMutation({
    mutationFn: ({ id, fire_time }: { id: string; fire_time: string }) =>
      jobMutations.trigger(id, { fire_time }),
    onError: (error) =>
      notifications.show({
        color: "red",
        title: "Could not run the period",
        message: messageOf(error),
      }),
    onSettled: () => client.invalidateQueries({ queryKey: [GRIDS] }),
  });
  const confirm = () =>
    modals.openConfirmModal({
      title: `Run ${row.name} for ${formatPeriod(period.fire_time, zone)}?`,
      children: (
        <Text size="sm">
          {row.parents.length > 0
            ? "It starts now, even if its parents have not done this period. To run them first, use Repair."
            : "It starts now, with that scheduled time."}{" "}
          {period.state === "uncertain" && AT_MOST_ONCE_WARNING}
          {period.state === "unknown" &&
            "There is no record of this period, so it may have run before."}
        </Text>
      ),
      labels: { confirm: "Run", cancel: "Cancel" },
      onConfirm: () => trigger.mutate({ id: row.id, fire_time: period.fire_time }),
    });
  return (
    <Guarded reason={refusal("trigger")}>
      {(disabled) => (
        <Button
          variant="default"
          leftSection={<IconPlayerTrackNext size={15} aria-hidden="true" />}
          disabled={disabled}
          loading={trigger.isPending}
          onClick={confirm}
        >
          Run this period
        </Button>
      )}
    </Guarded>
  );
}
