import { Link } from "react-router";
import { describeCondition, displayName, subjectPath, subjectsToMark } from "../alerts/format";
import { Links } from "../alerts/Links";
import { SilenceMark } from "../alerts/Silenced";
import type { IncidentOut, SubjectOut } from "../api/schema";
import { useTicking } from "../components/Time";
import { serverTime } from "../lib/clock";
import { useZone } from "../lib/prefs";
import { WorkButton } from "../work/WorkButton";
import { useAlertText } from "./useAlertText";

interface Props {
  subject: SubjectOut;
  incident: IncidentOut;
  /** Whether the incident's cause already links to the subject's run. */
  isCause: boolean;
}

/** A job or monitor in an incident: its condition, owner and links. */
export function SubjectRow({ subject, incident, isCause }: Props) {
  const zone = useZone();
  const condition = useTicking(() => describeCondition(subject, zone, serverTime.now()));
  const alert = useAlertText(subject);
  const down = incident.closed_at === null && subject.recovered_at === null;
  const silence = incident.silences.find((silence) => silence.subject_ids.includes(subject.id));
  const page = subjectPath(subject);
  // A monitor's mark matters only to the jobs that wait for it.
  const matters =
    subject.kind === "job" ||
    incident.subjects.some((other) => other.caused_by?.includes(subject.id));
  const waits = subject.waits_for_parent;
  const markable = down && matters ? subjectsToMark([subject]) : [];
  return (
    <li data-subject={subject.name}>
      <div className="subject-head">
        <div className="grow">
          {page ? (
            <Link className="name entry-name" to={page}>
              {displayName(subject)}
            </Link>
          ) : (
            <span className="name entry-name">{displayName(subject)}</span>
          )}{" "}
          <span className="dim">· {subject.kind}</span> <SilenceMark silence={silence} />
          <div
            className={
              down ? `tone-${waits && subject.trouble === "late" ? "warn" : "bad"}` : "dim"
            }
          >
            {condition}
          </div>
          {/* The panel of notifications has it if there is no other subject. */}
          {alert && incident.subject_count > 1 && <div className="dim">{alert}</div>}
          <div className="subject-links">
            {subject.execution_id && !isCause && !waits && (
              <Link
                className="link subject-link"
                to={`/executions/${subject.execution_id}`}
                aria-label={`Last run of ${subject.name}`}
              >
                Last run
              </Link>
            )}
            <Links links={subject.links} />
            {subject.owner && <span className="dim wrap">Owner: {subject.owner}</span>}
          </div>
        </div>
        {markable.length > 0 && <WorkButton action="mark" subjects={markable} of={subject.name} />}
      </div>
    </li>
  );
}
