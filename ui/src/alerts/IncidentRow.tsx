import { Button } from "@mantine/core";
import { Link } from "react-router";
import type { IncidentOut, SubjectOut } from "../api/schema";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import { usePageShortcuts } from "../components/shortcuts";
import { RelTime, useTicking } from "../components/Time";
import { failedThemselves } from "../incident/causes";
import { serverTime } from "../lib/clock";
import { useZone } from "../lib/prefs";
import { capitalize, describeSelection } from "../lib/text";
import { WorkButton } from "../work/WorkButton";
import { describeCondition, displayName, formatDowntime, jobsToRepair } from "./format";
import { Links } from "./Links";
import { IncidentMark } from "./Severity";
import { SilenceMark } from "./Silenced";
import { useIncident } from "./useIncident";

const MAX_NAMED = 3;

/** A row of an incident list, with its title, condition, error and actions. */
export function IncidentRow({ incident, current }: { incident: IncidentOut; current?: boolean }) {
  const open = incident.closed_at === null;
  const { refusal } = useSession();
  const { acknowledge } = useIncident(incident);
  usePageShortcuts(
    current && open && refusal("acknowledge") === null ? { a: () => acknowledge.mutate() } : {},
  );
  return (
    <li className="entry" data-incident={incident.number} data-current={current || undefined}>
      <IncidentMark incident={incident} />
      <div className="entry-text">
        <Link className="name entry-name" to={`/incidents/${incident.number}`}>
          {incident.title}
        </Link>{" "}
        <SilenceMark silence={incident.silences[0]} />
        <IncidentCondition incident={incident} />
      </div>
      {open ? <IncidentActions incident={incident} /> : <RelTime at={incident.closed_at} />}
    </li>
  );
}

/** What is wrong with the first subjects that have failed themselves. */
export function IncidentCondition({ incident }: { incident: IncidentOut }) {
  const first = incident.subjects[0];
  const failed = failedThemselves(incident).slice(0, MAX_NAMED);
  if (incident.closed_at) {
    return (
      <div className="dim">
        {capitalize(incident.closing_label ?? "closed")} after {formatDowntime(incident, 0)}
      </div>
    );
  }
  return (
    <>
      {failed.map((subject) => (
        <SubjectCondition key={subject.id} subject={subject} isNamed={failed.length > 1} />
      ))}
      {incident.undeliverable && <div className="tone-warn">No working channel</div>}
      {incident.muted && <MutedNote />}
      {first && <Links links={first.links} />}
    </>
  );
}

function SubjectCondition({ subject, isNamed }: { subject: SubjectOut; isNamed: boolean }) {
  const zone = useZone();
  const condition = useTicking(() => describeCondition(subject, zone, serverTime.now()));
  const error =
    !subject.waits_for_parent && [subject.error, subject.last_line].filter(Boolean).join(": ");
  if (isNamed) {
    return (
      <div className="wrap">
        {displayName(subject)}: {condition}
        {error && <span className="dim"> · {error}</span>}
      </div>
    );
  }
  return (
    <>
      <div>{condition}</div>
      {error && <div className="dim cut">{error}</div>}
    </>
  );
}

export function MutedNote() {
  return <div className="tone-warn">Nobody is alerted: it is set to notify no channel</div>;
}

/** The Repair and Acknowledge buttons of an open incident. */
function IncidentActions({ incident }: { incident: IncidentOut }) {
  const jobs = jobsToRepair(incident);
  return (
    <div className="entry-actions">
      {jobs.length > 0 && (
        <WorkButton action="repair" jobs={jobs} of={describeSelection(jobs, "job")} primary />
      )}
      <Acknowledge incident={incident} primary={jobs.length === 0} />
    </div>
  );
}

/**
 * The button that acknowledges an open incident, or who has done so. It is `primary` on every page
 * only if there is nothing to repair.
 */
export function Acknowledge({ incident, primary }: { incident: IncidentOut; primary: boolean }) {
  const { refusal } = useSession();
  const { acknowledge } = useIncident(incident);
  if (incident.acknowledged_at && incident.acknowledged_until) {
    return (
      <span className="dim">
        Acknowledged by {incident.acknowledged_by} <RelTime at={incident.acknowledged_at} />
      </span>
    );
  }
  return (
    <Guarded reason={refusal("acknowledge")}>
      {(disabled) => (
        <Button
          className="acknowledge"
          variant={primary ? "filled" : "default"}
          disabled={disabled}
          loading={acknowledge.isPending}
          aria-label={`Acknowledge ${incident.title}`}
          onClick={() => acknowledge.mutate()}
        >
          Acknowledge
        </Button>
      )}
    </Guarded>
  );
}
