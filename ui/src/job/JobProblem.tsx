import { IconX } from "@tabler/icons-react";
import { describeCondition } from "../alerts/format";
import { OpenIncident, useOpenIncident } from "../alerts/OpenIncident";
import type { JobOut } from "../api/schema";
import { useTicking } from "../components/Time";
import { serverTime } from "../lib/clock";
import { useZone } from "../lib/prefs";
import { capitalize } from "../lib/text";

/**
 * A banner with the condition, error and actions of a failing job. Renders nothing if it is
 * healthy.
 */
export function JobProblem({ job }: { job: JobOut }) {
  const zone = useZone();
  const incident = useOpenIncident(job.id);
  const subject = incident?.subjects.find(
    (subject) => subject.id === job.id && !subject.recovered_at,
  );
  const { failing_since: since, failures_in_a_row: count, last_execution: last } = job;
  const problem = since
    ? { trouble: "failed" as const, since, count, recovered_at: null }
    : (subject ?? null);
  const condition = useTicking(() =>
    problem ? describeCondition(problem, zone, serverTime.now()) : "",
  );
  if (!problem) return null;
  const error = (last?.state === "failed" ? last.error : null) ?? subject?.error;
  return (
    <section className="panel trouble" aria-label="Current problem">
      <div className="verdict">
        <span className="verdict-mark mark-bad" aria-hidden="true">
          <IconX size={21} stroke={2.25} aria-hidden="true" />
        </span>
        <div className="grow">
          <h2 className="condition" data-testid="condition">
            {capitalize(condition)}
          </h2>
          {error && <div className="error-line">{error}</div>}
        </div>
        <OpenIncident subject={job.id} />
      </div>
    </section>
  );
}
