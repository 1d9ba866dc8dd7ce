import { incidentMutations } from "../alerts/queries";
import { abbreviateList } from "../alerts/scope";
import type { IncidentOut, RetriesOut } from "../api/schema";
import { BulkRetry, type RetryChoice } from "../components/BulkRetry";
import { count } from "../lib/text";

/** A button that retries an incident's failed executions, after a dialog with their counts. */
export function RetryAll({ incident }: { incident: IncidentOut }) {
  const names = incident.subjects
    .filter((subject) => subject.kind === "job")
    .map((subject) => subject.name);
  const choice = (label: string, latest_only: boolean): RetryChoice => ({
    label,
    send: (options) => incidentMutations.retry(incident.id, { latest_only, ...options }),
  });
  const plan = () => ({
    choices: [choice("Retry every failure", false), choice("Retry the latest of each job", true)],
    describe: ({ found, jobs }: RetriesOut) =>
      `${count(found, "execution")} of ${jobs === names.length ? abbreviateList(names) : count(jobs, "job")} failed or did not run during this incident`,
    empty: "No failures to retry.",
  });
  return <BulkRetry label="Retry all" plan={plan} />;
}
