import { useQuery } from "@tanstack/react-query";
import { jobQuery } from "../api/jobs";
import type { ScheduleIn } from "../api/schema";
import { scheduleForm, scheduleFrom } from "../lib/form";
import { monitorQuery } from "../monitors/queries";
import { parentFromText } from "./parents";

/** The schedule that a job inherits from a parent; `null` if it has none, or is unknown. */
export function useParentSchedule(text: string | undefined): ScheduleIn | null {
  const parent = parentFromText(text ?? "");
  const [jobName, monitorName] = typeof parent === "string" ? [parent, ""] : ["", parent.monitor];
  const job = useQuery({ ...jobQuery(jobName), enabled: jobName !== "", retry: false }).data;
  const monitor = useQuery({
    ...monitorQuery(monitorName),
    enabled: monitorName !== "",
    retry: false,
  }).data;
  const schedule = job?.inherited_schedule ?? job?.schedule ?? monitor?.schedule;
  if (!schedule || schedule.on_demand) return null;
  return scheduleFrom({ schedule: { ...scheduleForm(schedule, () => false), jitter: "" } });
}
