import { useQueryClient } from "@tanstack/react-query";
import { executionPageQuery, type HistoryFilter } from "../api/queries";
import { jobOf } from "./entries";
import { WorkButton } from "./WorkButton";

const FAILURES_READ = 1_000;

/** Repairs the jobs of the newest failed executions that match the filters of a list. */
export function RepairFailed({ filter }: { filter: HistoryFilter }) {
  const client = useQueryClient();
  const findJobs = async () => {
    const query = executionPageQuery({ ...filter, state: ["failed"], limit: FAILURES_READ });
    const { items } = await client.fetchQuery(query);
    return [...new Map(items.map((run) => [run.job_id, jobOf(run)])).values()];
  };
  return <WorkButton action="repair" label="Repair failed jobs…" jobs={findJobs} />;
}
