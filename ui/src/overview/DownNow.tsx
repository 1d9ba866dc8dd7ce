import { IconX } from "@tabler/icons-react";
import { Link } from "react-router";
import { IncidentRow } from "../alerts/IncidentRow";
import { RetryJob } from "../alerts/RetryJob";
import { SilenceMark } from "../alerts/Silenced";
import { useSilences } from "../alerts/useSilences";
import { byWeight, conditionOf } from "../alerts/words";
import type { ActiveSilenceOut, IncidentOut, JobOut } from "../api/schema";
import { useTicking } from "../components/Time";
import { serverTime } from "../lib/clock";
import { useZone } from "../lib/prefs";
import { capital, count } from "../lib/text";

/** So many are read at one glance. */
const SHOWN = 10;

/** What is down, what matters most first, each with what can be done about it. */
export function DownNow({
  incidents,
  alone,
}: {
  incidents: readonly IncidentOut[];
  alone: readonly JobOut[];
}) {
  const silences = useSilences(
    "job",
    alone.map((job) => job.id),
  );
  if (incidents.length + alone.length === 0) return null;
  const room = Math.max(0, SHOWN - incidents.length);
  const hidden = incidents.length - SHOWN;
  return (
    <>
      <ul className="entries" aria-label="Current problems">
        {incidents
          .toSorted(byWeight)
          .slice(0, SHOWN)
          .map((one) => (
            <IncidentRow key={one.id} incident={one} />
          ))}
        {alone.slice(0, room).map((job) => (
          <FailingJob
            key={job.id}
            job={job}
            silence={silences.find((one) => one.subject_ids.includes(job.id))}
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
  const how = useTicking(() =>
    since
      ? conditionOf(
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
        <div>{capital(how)}</div>
        {last?.error && <div className="dim cut">{last.error}</div>}
      </div>
      <div className="entry-actions">
        <RetryJob id={job.id} />
      </div>
    </li>
  );
}
