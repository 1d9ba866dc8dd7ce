import { Link } from "react-router";
import { jobsToRepair, subjectPath } from "../alerts/format";
import { Acknowledge, IncidentCondition, MutedNote } from "../alerts/IncidentRow";
import { SeverityMark } from "../alerts/Severity";
import { SilencedBadge, SilenceMark } from "../alerts/Silenced";
import type { TroubleOut } from "../api/schema";
import { RelTime, useTicking } from "../components/Time";
import { serverTime } from "../lib/clock";
import { lookupPath } from "../lib/paths";
import { formatPhrase } from "../lib/phrase";
import { useZone } from "../lib/prefs";
import { count, describeSelection } from "../lib/text";
import { WorkButton } from "../work/WorkButton";
import { PausedRow } from "./PausedRow";

/** The server's list of what needs attention, in its order. */
export function AttentionList({
  items,
  headline,
}: {
  items: readonly TroubleOut[];
  headline: string;
}) {
  if (items.length === 0) return null;
  return (
    <ul className="entries" aria-label="Needs attention">
      {items.map((item) =>
        item.kind === "paused" ? (
          <PausedRow key={item.kind} title={item.title} />
        ) : (
          <TroubleRow
            key={`${item.kind}/${item.id}`}
            item={item}
            isHeadline={item.title === headline}
          />
        ),
      )}
    </ul>
  );
}

/** One trouble, with its undone work and the jobs that wait for it. */
function TroubleRow({ item, isHeadline }: { item: TroubleOut; isHeadline: boolean }) {
  const { details: incident } = item;
  const jobs = jobsLackingRun(item);
  return (
    <li className="entry" data-attention={item.kind} data-incident={incident?.number}>
      <SeverityMark severity={item.severity} />
      <div className="entry-text">
        <Link className="name entry-name" to={pathOf(item)}>
          {isHeadline ? describeLink(item) : item.title}
        </Link>{" "}
        {incident && item.kind === "incident" ? (
          <>
            <SilenceMark silence={incident.silences[0]} />
            <IncidentCondition incident={incident} />
          </>
        ) : (
          <>
            {item.silenced && <SilencedBadge />}
            <Condition item={item} />
            {item.error && <div className="dim cut">{item.error}</div>}
            {item.muted && <MutedNote />}
            {incident && (
              <Link className="link" to={`/incidents/${incident.number}`}>
                Incident {incident.number}
              </Link>
            )}
          </>
        )}
        <Consequences item={item} />
      </div>
      <div className="entry-actions">
        {jobs.length > 0 && <WorkButtons item={item} jobs={jobs} />}
        {incident && <Acknowledge incident={incident} primary={jobs.length === 0} />}
      </div>
    </li>
  );
}

function pathOf({ kind, incident, subjects: [first] }: TroubleOut): string {
  if (kind === "incident") return `/incidents/${incident}`;
  return (first && subjectPath(first)) ?? "/incidents";
}

/** Where a row's link leads, for the one row whose title is already the page's headline. */
function describeLink({ kind, incident, subjects: [first] }: TroubleOut): string {
  return kind === "incident" ? `Incident ${incident}` : `View ${first?.kind ?? "incidents"}`;
}

/** Since when an item without an incident has been as its title says. */
function Condition({ item }: { item: TroubleOut }) {
  const zone = useZone();
  const condition = useTicking(() => formatPhrase(item.phrase, zone, serverTime.now()));
  if (item.kind === "down") return <div>{condition}</div>;
  return (
    <div>
      {item.kind === "channel" ? "The last message failed" : "Listed"} <RelTime at={item.since} />
    </div>
  );
}

function Consequences({ item }: { item: TroubleOut }) {
  const { kind, undone, waiting, more_waiting: more } = item;
  return (
    <>
      {undone > 0 && kind !== "undone" && (
        <div className="tone-warn">{count(undone, "run")} undone</div>
      )}
      {waiting.length > 0 && (
        <div className="wrap">
          Waiting for it:{" "}
          {waiting.map((name, index) => (
            <span key={name}>
              {index > 0 && ", "}
              <Link className="link" to={lookupPath("job", name)}>
                {name}
              </Link>
            </span>
          ))}
          {more > 0 && ` and ${count(more, "other")}`}
        </div>
      )}
    </>
  );
}

function jobsLackingRun(item: TroubleOut) {
  const failing = item.details ? jobsToRepair(item.details) : [];
  const named = item.subjects.filter(({ kind }) => kind === "job");
  const lacksRun = item.undone > 0 || item.kind === "down";
  return failing.length === 0 && lacksRun ? named : failing;
}

/** Repair and Mark, for the jobs of an item that lack a run. */
function WorkButtons({
  item,
  jobs,
}: {
  item: TroubleOut;
  jobs: ReturnType<typeof jobsLackingRun>;
}) {
  const names = describeSelection(jobs, "job");
  return (
    <>
      <WorkButton action="repair" jobs={jobs} of={names} primary />
      {item.undone > 0 && (
        <WorkButton
          action="mark"
          subjects={jobs.map(({ id, name }) => ({ kind: "job", id, name }))}
          of={`runs of ${names}`}
        />
      )}
    </>
  );
}
