import { useQuery } from "@tanstack/react-query";
import { type CSSProperties, Fragment, type ReactNode } from "react";
import { Link } from "react-router";
import { Acknowledge } from "../alerts/IncidentRow";
import { incidentDeliveriesQuery, incidentQuery, incidentsQuery } from "../alerts/queries";
import type { IncidentOut, OutputExcerptOut } from "../api/schema";
import { ClockTime, RelTime } from "../components/Time";
import { explainNoNotification, failingDeliveries, firstToEachChannel } from "../incident/notified";
import { useAlertText } from "../incident/useAlertText";
import type { Tone } from "../lib/labels";
import { count } from "../lib/text";
import "./subject.css";

/** A warning has no `id`. */
type Entry = { id?: string; since: string };

interface Props {
  tone: Tone;
  headline: string;
  cause?: ReactNode;
  output?: OutputExcerptOut | null;
  incident?: IncidentOut;
  /** The job's or monitor's entry there. The incident's notifications may be older than that. */
  entry?: Entry;
  /** The id of a job or monitor that is down, and since when. Its incident may have been closed. */
  down?: { id: string; since: string };
  /** The action that ends the problem. Without one, the main action is to acknowledge it. */
  remedy?: ReactNode;
  otherActions?: ReactNode;
  children?: ReactNode;
}

/** The one panel that says what is wrong with a job or monitor, who was told, and what to do. */
export function ProblemPanel(props: Props) {
  const { tone, headline, cause, output, incident, entry, down, remedy, otherActions, children } =
    props;
  const closed = useClosedIncident(incident ? undefined : down);
  const told = incident ?? closed;
  return (
    <section
      className="panel problem"
      aria-label="Current problem"
      style={{ "--problem": `var(--${tone}-fill)` } as CSSProperties}
    >
      <div className="problem-cause">
        <h2 className={`tone-${tone}`} data-testid="condition" aria-live="polite">
          {headline}
        </h2>
        {cause && <div>{cause}</div>}
      </div>
      {output?.text.trim() && (
        <section
          className="code wrap"
          aria-label="Response or output"
          data-end={output.is_end || undefined}
          // biome-ignore lint/a11y/noNoninteractiveTabindex: allows scrolling with the keyboard
          tabIndex={0}
        >
          {output.text.trim()}
        </section>
      )}
      {children}
      {told && <Notified incident={told} entry={entry} />}
      {(remedy || otherActions || incident) && (
        <div className="problem-actions">
          {remedy}
          {otherActions}
          {incident && !incident.acknowledged_until && (
            <Acknowledge incident={incident} primary={!remedy} />
          )}
        </div>
      )}
    </section>
  );
}

/** The incident that somebody has closed although the problem goes on. */
function useClosedIncident(down: Props["down"]): IncidentOut | undefined {
  const query = incidentsQuery({ subject: down?.id, limit: 1 });
  const latest = useQuery({ ...query, enabled: down !== undefined }).data?.items[0];
  if (!(down && latest?.closed_at && latest.closing === "by_hand")) return undefined;
  return Date.parse(latest.closed_at) >= Date.parse(down.since) ? latest : undefined;
}

/** When each channel was told. The incident's page has every delivery. */
function Notified({ incident, entry }: { incident: IncidentOut; entry?: Entry }) {
  const since = entry?.since;
  // Lists of incidents do not say when a subject's alert is due.
  const query = { ...incidentQuery(String(incident.number)), enabled: entry?.id !== undefined };
  const alert = useAlertText(useQuery(query).data?.subjects.find(({ id }) => id === entry?.id));
  const items = useQuery(incidentDeliveriesQuery(String(incident.number))).data?.items;
  const reached = firstToEachChannel(items ?? [], since);
  const failed = failingDeliveries(items ?? []);
  return (
    <div className="subject-facts" data-testid="notified">
      <Link className="link" to={`/incidents/${incident.number}`}>
        Incident {incident.number}
        {incident.subject_count > 1 && `, with ${count(incident.subject_count - 1, "other")}`}
      </Link>
      {incident.closed_at && (
        <span className="tone-warn">
          Closed by hand <RelTime at={incident.closed_at} />
        </span>
      )}
      {items && reached.length === 0 && (
        <span>
          <strong>Nobody was notified.</strong>{" "}
          {explainNoNotification(incident, items.length > 0, alert)}
        </span>
      )}
      {reached.length > 0 && (
        <span>
          <span className="dim">Notified</span>{" "}
          {reached.map(({ channel, at }, index) => (
            <Fragment key={channel}>
              {index > 0 && ", "}
              {channel}{" "}
              <span className="dim">
                <ClockTime at={at} />
              </span>
            </Fragment>
          ))}
          {since && reached.every(({ at }) => Date.parse(at) < Date.parse(since)) && (
            <span className="dim">, before this problem began</span>
          )}
        </span>
      )}
      {reached.length > 0 && alert && <span>{alert}</span>}
      {failed.length > 0 && (
        <span className="tone-bad">
          Not delivered to {failed.map(({ channel }) => channel).join(", ")}
        </span>
      )}
      {incident.acknowledged_at && incident.acknowledged_until && (
        <span className="dim">
          Acknowledged by {incident.acknowledged_by} <RelTime at={incident.acknowledged_at} />
        </span>
      )}
    </div>
  );
}
