import { Link } from "react-router";
import { displayName } from "../alerts/format";
import { abbreviateList } from "../alerts/scope";
import type { IncidentOut, SubjectOut } from "../api/schema";
import { Panel } from "../components/Panel";
import { RelTime } from "../components/Time";
import { capitalize, formatWarning } from "../lib/text";
import { type Cause, causesOf, latestBy } from "./causes";

/** Why an incident is open: each distinct error once, with its evidence. */
export function CausePanel({ incident }: { incident: IncidentOut }) {
  const causes = causesOf(incident);
  return (
    <Panel title={causes.length > 1 ? "Causes" : "Cause"} flush>
      <ul className="subjects">
        {causes.map((cause) => (
          <CauseView key={cause.subjects[0]?.id} cause={cause} named={incident.subject_count > 1} />
        ))}
      </ul>
    </Panel>
  );
}

function CauseView({ cause: { example, subjects }, named }: { cause: Cause; named: boolean }) {
  const hosts = [...new Set(subjects.flatMap((subject) => subject.host ?? []))];
  const targets = [...new Set(subjects.flatMap((subject) => subject.target ?? []))];
  const success = latestBy(subjects, "last_success_at");
  const changed = latestBy(subjects, "definition_updated_at");
  const output = example.output?.trim();
  const waits = example.waits_for_parent;
  const error = example.error && waits ? capitalize(example.error) : example.error;
  const subjectSuffix = (subject: SubjectOut) =>
    subjects.length > 1 && <span className="dim"> · {displayName(subject)}</span>;
  return (
    <li>
      <div>
        <div className="cause wrap">{error ?? headline(example)}</div>
        {named && <div className="dim wrap">{abbreviateList(subjects.map(displayName))}</div>}
      </div>
      {output && !error?.includes(output) && subjects.length > 1 && (
        <div className="dim wrap">From {displayName(example)}:</div>
      )}
      {output && !error?.includes(output) && (
        // biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls
        <pre className="code wrap cause-output" tabIndex={0}>
          {output}
        </pre>
      )}
      {example.hint && <Hint text={formatWarning(example.hint)} />}
      <dl className="facts">
        {subjects.length === 1 && example.description && (
          <>
            <dt>Description</dt>
            <dd className="wrap">{example.description}</dd>
          </>
        )}
        {targets.length > 0 && (
          <>
            <dt>{targets.length > 1 ? "Targets" : "Target"}</dt>
            <dd className="wrap">{abbreviateList(targets)}</dd>
          </>
        )}
        {hosts.length > 0 && (
          <>
            <dt>{hosts.length > 1 ? "Hosts" : "Host"}</dt>
            <dd>{abbreviateList(hosts)}</dd>
          </>
        )}
        <dt>{example.kind === "component" || waits ? "Reported" : "Last failure"}</dt>
        <dd>
          <RelTime at={example.last_at} />
          {example.execution_id && (
            <>
              {" · "}
              <Link className="link" to={`/executions/${example.execution_id}`}>
                View run{named && ` of ${displayName(example)}`}
              </Link>
            </>
          )}
        </dd>
        {changed && (
          <>
            <dt>Last success</dt>
            <dd>
              <RelTime at={success?.last_success_at} none="None recorded" />
              {success && subjectSuffix(success)}
            </dd>
            <dt>Last change</dt>
            <dd>
              <LastChange subject={changed} />
              {subjectSuffix(changed)}
            </dd>
          </>
        )}
      </dl>
    </li>
  );
}

/** Names a cause that has no error message. */
function headline({ trouble, label }: SubjectOut): string {
  return capitalize(["failed", "missed", "late"].includes(trouble) ? `${label} run` : label);
}

/** `changed` is a timestamp with its author and fields, or a sentence about an automatic pause. */
function LastChange({ subject }: { subject: SubjectOut }) {
  const [first = "", ...rest] = subject.changed?.split(" ") ?? [];
  const changedAt = Date.parse(first);
  const current = Math.abs(Date.parse(subject.definition_updated_at ?? "") - changedAt) < 1_000;
  return (
    <>
      <RelTime at={subject.definition_updated_at} />{" "}
      {Number.isNaN(changedAt) ? subject.changed : current && rest.join(" ")}
    </>
  );
}

/** Shows the commands in a hint, which are in backticks, as code. */
function Hint({ text }: { text: string }) {
  const parts = text
    .split("`")
    .map((part, index) => (index % 2 ? <code key={part}>{part}</code> : part));
  return (
    <div className="note">
      <div className="wrap">{parts}</div>
    </div>
  );
}
