import type { JobStatus } from "../api/schema";
import type { ListKind } from "../lists/kind";
import { HEALTHS } from "../monitors/labels";

export const JOB_LIST: ListKind = {
  noun: "job",
  title: "Jobs",
  searches: "Name, description or target",
  healths: [...HEALTHS, "ended"],
  sorts: {
    health: "Unhealthy first",
    "-health": "Unhealthy last",
    name: "Name (A-Z)",
    "-name": "Name (Z-A)",
    next_fire_at: "Next run (soonest)",
    "-next_fire_at": "Next run (latest)",
    last_result: "Failing first",
    "-last_result": "Failing last",
    "-created_at": "Newest first",
    created_at: "Oldest first",
    "-updated_at": "Recently updated",
    updated_at: "Least recently updated",
  },
  filters: [
    {
      name: "status",
      label: "Status",
      multiple: true,
      values: {
        active: "Active",
        paused: "Paused",
        completed: "Completed",
        cancelled: "Cancelled",
        retired: "Retired",
      },
    },
    {
      name: "kind",
      label: "Schedule",
      values: {
        cron: "Cron",
        oncalendar: "systemd",
        every: "Interval",
        at: "Once",
        on_demand: "No schedule",
      },
    },
    {
      name: "last_result",
      label: "Last result",
      values: { failed: "Last run failed", succeeded: "Last run succeeded" },
    },
  ],
};

export function canTrigger({ status }: { status: JobStatus }): boolean {
  return status !== "cancelled" && status !== "retired";
}
