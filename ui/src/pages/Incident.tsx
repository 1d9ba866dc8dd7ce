import { Button } from "@mantine/core";
import { IconCheck, IconChecks, IconRefresh } from "@tabler/icons-react";
import { Link, useParams } from "react-router";
import { DeliveryWarning } from "../alerts/DeliveryWarning";
import { formatDowntime, isAboutUndoneWork, jobsToRepair, severityDisplay } from "../alerts/format";
import { incidentMutations, incidentQuery } from "../alerts/queries";
import { SeverityBadge } from "../alerts/Severity";
import { SilenceNote } from "../alerts/Silenced";
import { SilenceMenu } from "../alerts/SilenceMenu";
import { useIncident } from "../alerts/useIncident";
import type { IncidentOut } from "../api/schema";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import { Panel } from "../components/Panel";
import { usePageShortcuts } from "../components/shortcuts";
import { ClockTime, RelTime, useTicking } from "../components/Time";
import { useDetail } from "../components/useDetail";
import { CausePanel } from "../incident/CausePanel";
import { causesOf } from "../incident/causes";
import { NotifiedPanel } from "../incident/NotifiedPanel";
import { SubjectRow } from "../incident/SubjectRow";
import { TimelinePanel } from "../incident/TimelinePanel";
import { serverTime } from "../lib/clock";
import { count, describeSelection } from "../lib/text";
import { useTitle } from "../lib/useTitle";
import { AcceptUnproven } from "../monitors/AcceptUnproven";
import { UndoneWork } from "../work/UndoneWork";
import { WorkButton } from "../work/WorkButton";

export default function Incident() {
  const { ref = "" } = useParams();
  const { data: incident, fallback } = useDetail("incident", incidentQuery(ref));
  useTitle(incident ? `${incident.title} · Incident` : "Incident");
  return incident ? <IncidentView incident={incident} /> : fallback;
}

function IncidentView({ incident }: { incident: IncidentOut }) {
  const down = incident.subjects.filter((subject) => subject.recovered_at === null).length;
  return (
    <>
      <IncidentHeader incident={incident} />
      <div className="grid">
        <Acknowledged incident={incident} />
        <UnfinishedRetries incident={incident} />
        {incident.silences.map((silence) => (
          <SilenceNote
            key={silence.name}
            silence={silence}
            subjectCount={incident.closed_at ? incident.subject_count : down}
          />
        ))}
        <DeliveryWarning incident={incident} />
        <div className="grid cols-main incident">
          <div className="grid">
            <CausePanel incident={incident} />
            <RemainingWork incident={incident} />
            <Affected incident={incident} />
            <TimelinePanel incident={incident} />
          </div>
          <div className="grid">
            <NotifiedPanel incident={incident} />
          </div>
        </div>
      </div>
    </>
  );
}

function IncidentHeader({ incident }: { incident: IncidentOut }) {
  const { refusal } = useSession();
  const { acknowledge, closing, askToClose } = useIncident(incident);
  const reason = refusal("acknowledge");
  const open = incident.closed_at === null;
  const down = incident.subjects.filter((subject) => subject.recovered_at === null);
  const downtime = useTicking(() => formatDowntime(incident, serverTime.now()));
  const jobs = jobsToRepair(incident);
  usePageShortcuts({ a: () => open && !reason && acknowledge.mutate() });
  return (
    <div className="page-head">
      <div className="grow" style={{ minWidth: 240 }}>
        <h1 style={{ display: "flex", gap: "4px 10px", alignItems: "center", flexWrap: "wrap" }}>
          {incident.title}
          <span style={{ fontSize: "0.875rem" }} role="status">
            {open ? (
              <SeverityBadge severity={incident.severity} />
            ) : (
              <span className="state tone-good">
                <IconCheck size={14} stroke={2.25} aria-hidden="true" /> Closed
              </span>
            )}
          </span>
        </h1>
        <div className="dim">
          Incident {incident.number} ·{" "}
          {open
            ? `down for ${downtime}`
            : `${incident.closing_label} after ${downtime} · ${severityDisplay(incident.severity).label}`}
        </div>
      </div>
      <div className="actions incident-actions">
        {open && (
          <Guarded reason={reason}>
            {(disabled) => (
              <Button
                variant={incident.acknowledged_until || jobs.length > 0 ? "default" : "filled"}
                leftSection={
                  !incident.acknowledged_until && <IconChecks size={15} aria-hidden="true" />
                }
                disabled={disabled}
                loading={acknowledge.isPending}
                onClick={() => acknowledge.mutate()}
              >
                {incident.acknowledged_until ? "Acknowledge again" : "Acknowledge"}
              </Button>
            )}
          </Guarded>
        )}
        {open && jobs.length > 0 && (
          <WorkButton action="repair" jobs={jobs} of={describeSelection(jobs, "job")} primary />
        )}
        {open && down.some(({ kind, trouble }) => kind === "monitor" && trouble === "unproven") && (
          <AcceptUnproven
            setting={incident.accept_sets}
            accept={() => incidentMutations.accept(incident.id).then(({ accepted }) => accepted)}
          />
        )}
        {open && down.length > 0 && (
          <SilenceMenu target={{ kind: "incident", id: incident.id }} subjects={down} />
        )}
        {open && (
          <Guarded reason={reason}>
            {(disabled) => (
              <Button variant="default" disabled={disabled} loading={closing} onClick={askToClose}>
                Close
              </Button>
            )}
          </Guarded>
        )}
      </div>
    </div>
  );
}

/** The list to which a warning or a recovery message refers. */
function RemainingWork({ incident: { subjects, closed_at } }: { incident: IncidentOut }) {
  if (subjects.some(isAboutUndoneWork)) return <UndoneWork />;
  const [job, another] = subjects.filter(({ kind }) => kind === "job");
  return closed_at && job && <UndoneWork job={another ? undefined : job.id} />;
}

function Acknowledged({ incident }: { incident: IncidentOut }) {
  const { acknowledged_at: at, acknowledged_by: by, acknowledged_until: until } = incident;
  if (incident.closed_at || !at) return null;
  if (!until) {
    return (
      <div className="note warn">
        <div className="wrap">
          <strong>The acknowledgement has expired.</strong>{" "}
          <span className="dim">
            {by ?? "Somebody"} gave it <RelTime at={at} />. It no longer suspends reminders and
            escalations.
          </span>
        </div>
      </div>
    );
  }
  return (
    <div className="note">
      <IconChecks size={17} className="tone-good" aria-hidden="true" />
      <div className="wrap">
        <strong>Acknowledged{by && ` by ${by}`}</strong> <RelTime at={at} />.{" "}
        <span className="dim">
          Reminders and escalations are suspended until <ClockTime at={until} />.
        </span>
      </div>
    </div>
  );
}

function UnfinishedRetries({ incident }: { incident: IncidentOut }) {
  const retries = incident.unfinished_retries;
  if (!retries) return null;
  return (
    <div className="note warn" data-testid="retries">
      <IconRefresh size={17} className="tone-warn" aria-hidden="true" />
      <div className="wrap">
        <strong>{count(retries, "retry has", "retries have")} not finished.</strong>{" "}
        <Link className="link" to="/executions?state=pending&state=claimed">
          View unfinished runs
        </Link>
      </div>
    </div>
  );
}

function Affected({ incident }: { incident: IncidentOut }) {
  const all = incident.subject_count.toLocaleString("en");
  const over = incident.closed_at ? 0 : incident.subject_count - incident.down_count;
  const examples = causesOf(incident).map(({ example }) => example);
  const more = incident.subject_count - incident.subjects.length;
  return (
    <Panel
      title="Affected"
      flush
      aside={
        incident.subject_count > 1 &&
        (over > 0 ? `${incident.down_count.toLocaleString("en")} of ${all} left` : all)
      }
    >
      <ul className="subjects">
        {incident.subjects.map((subject) => (
          <SubjectRow
            key={subject.id}
            subject={subject}
            incident={incident}
            isCause={examples.includes(subject)}
          />
        ))}
      </ul>
      {more > 0 && <div className="blank">and {count(more, "other")}</div>}
    </Panel>
  );
}
