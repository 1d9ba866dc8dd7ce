import { IconX } from "@tabler/icons-react";
import { Link } from "react-router";
import { byUrgency, describeCondition } from "../alerts/format";
import { IncidentRow } from "../alerts/IncidentRow";
import { SilenceMark } from "../alerts/Silenced";
import { useSilences } from "../alerts/useSilences";
import type { ActiveSilenceOut, IncidentOut, JobOut } from "../api/schema";
import { useTicking } from "../components/Time";
import { serverTime } from "../lib/clock";
import { useZone } from "../lib/prefs";
import { capitalize, count } from "../lib/text";
import { WorkButton } from "../work/WorkButton";

const MAX_ROWS = 10;

/** The open incidents, most urgent first, followed by the failing jobs that have no incident. */
export function CurrentProblems({
  incidents,
  jobsWithoutIncident,
}: {
  incidents: readonly IncidentOut[];
  jobsWithoutIncident: readonly JobOut[];
}) {
  const silences = useSilences(
    "job",
    jobsWithoutIncident.map((job) => job.id),
  );
  if (incidents.length + jobsWithoutIncident.length === 0) return null;
  const freeRows = Math.max(0, MAX_ROWS - incidents.length);
  const hidden = incidents.length - MAX_ROWS;
  return (
    <>
      <ul className="entries" aria-label="Current problems">
        {incidents
          .toSorted(byUrgency)
          .slice(0, MAX_ROWS)
          .map((incident) => (
            <IncidentRow key={incident.id} incident={incident} />
          ))}
        {jobsWithoutIncident.slice(0, freeRows).map((job) => (
          <FailingJob
            key={job.id}
            job={job}
            silence={silences.find((silence) => silence.subject_ids.includes(job.id))}
          />
        ))}
      </ul>
      {hidden > 0 && (
        <Link className="link more-down" to="/incidents">
          {count(hidden, "more incident")}
        </Link>
      )}
    </>
  );
}

function FailingJob({ job, silence }: { job: JobOut; silence: ActiveSilenceOut | undefined }) {
  const zone = useZone();
  const { failing_since: since, failures_in_a_row: failures, last_execution: last } = job;
  const condition = useTicking(() =>
    since
      ? describeCondition(
          { trouble: "failed", since, count: failures, recovered_at: null },
          zone,
          serverTime.now(),
        )
      : "failed",
  );
  return (
    <li className="entry" data-failing={job.name}>
      <span className="state tone-bad" role="img" aria-label="Failed">
        <IconX size={15} stroke={2.25} aria-hidden="true" />
      </span>
      <div className="entry-text">
        <Link className="name entry-name" to={`/jobs/${encodeURIComponent(job.name)}`}>
          {job.name}
        </Link>{" "}
        <SilenceMark silence={silence} />
        <div>{capitalize(condition)}</div>
        {last?.error && <div className="dim cut">{last.error}</div>}
      </div>
      <div className="entry-actions">
        <WorkButton action="repair" jobs={[job]} of={job.name} />
      </div>
    </li>
  );
}
