import { IconCheck } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { NewNamespace } from "../access/NewNamespace";
import { byUrgency, describeCondition, incidentTitle } from "../alerts/format";
import { IncidentMark } from "../alerts/Severity";
import { SilenceMark } from "../alerts/Silenced";
import { api, unwrap } from "../api/client";
import type { NamespaceSummaryOut, SubjectOut } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { Figure, SkeletonLines } from "../components/Panel";
import { RelTime } from "../components/Time";
import { serverTime } from "../lib/clock";
import { hrefOf } from "../lib/namespace";
import { useZone } from "../lib/prefs";
import { capitalize, count, percent } from "../lib/text";
import { useTitle } from "../lib/useTitle";

/** The state of every namespace that the key can access, those with incidents first. */
export default function Namespaces() {
  useTitle("All namespaces");
  const summary = useQuery({
    queryKey: ["namespaces"],
    queryFn: ({ signal }) => unwrap(api.GET("/api/v1/namespaces:summary", { signal })),
    refetchInterval: 15_000,
  });
  const items = summary.data?.items.toSorted(
    (a, b) => b.open_incidents - a.open_incidents || countDown(b) - countDown(a),
  );
  const open = items?.reduce((sum, namespace) => sum + namespace.open_incidents, 0) ?? 0;
  return (
    <>
      <div className="page-head">
        <div>
          <h1>All namespaces</h1>
          <div className="dim" role="status">
            {items && `${count(items.length, "namespace")}, ${count(open, "open incident")}`}
          </div>
        </div>
        <div className="actions">
          <NewNamespace />
        </div>
      </div>
      <div className="grid">
        {summary.error && <ErrorNote error={summary.error} retry={() => void summary.refetch()} />}
        {summary.isPending && <SkeletonLines count={6} />}
        {items?.map((namespace) => (
          <Summary key={namespace.name} summary={namespace} />
        ))}
      </div>
    </>
  );
}

function Summary({ summary }: { summary: NamespaceSummaryOut }) {
  const { name, succeeded, failed, missed, incidents } = summary;
  const runs = succeeded + failed + missed;
  const more = summary.open_incidents - incidents.length;
  const number = (n: number) => n.toLocaleString("en");
  return (
    <section className="panel" aria-label={name}>
      <div className="panel-head">
        <h2>
          <a className="link wrap" href={hrefOf("/", name)}>
            {name}
          </a>
        </h2>
        {incidents.length + countDown(summary) === 0 && (
          <div className="aside state tone-good">
            <IconCheck size={14} stroke={2.25} aria-hidden="true" /> No open incidents
          </div>
        )}
      </div>
      <div className="figures">
        <Figure
          label="Open incidents"
          value={number(summary.open_incidents)}
          {...(incidents.length > 0 && { tone: "bad" })}
          {...(summary.undeliverable_incidents > 0 && {
            note: `${number(summary.undeliverable_incidents)} without a working channel`,
          })}
        />
        <Figure
          label="Success, last hour"
          value={percent(runs > 0 ? succeeded / runs : null)}
          note={`${number(failed)} of ${number(runs)} failed${missed ? `, ${number(missed)} missed` : ""}`}
        />
        <Figure
          label="Jobs"
          value={number(summary.active_jobs)}
          unit="active"
          note={<Down number={summary.jobs_down} to={hrefOf("/jobs?health=down", name)} />}
        />
        <Figure
          label="Monitors"
          value={number(summary.monitors)}
          note={<Down number={summary.monitors_down} to={hrefOf("/monitors?health=down", name)} />}
        />
      </div>
      {incidents.length > 0 && (
        <ul className="entries">
          {incidents.toSorted(byUrgency).map((incident) => (
            <li className="entry" key={incident.id}>
              <IncidentMark incident={incident} />
              <div className="entry-text">
                <a className="name entry-name" href={hrefOf(`/incidents/${incident.number}`, name)}>
                  {incidentTitle(incident)}
                </a>{" "}
                <SilenceMark silence={incident.silences[0]} />
                <Cause subject={incident.subjects[0]} />
                {incident.acknowledged_at && (
                  <div className="dim wrap">Acknowledged by {incident.acknowledged_by}</div>
                )}
              </div>
              <RelTime at={incident.opened_at} />
            </li>
          ))}
        </ul>
      )}
      {more > 0 && (
        <a className="link more-down" href={hrefOf("/incidents", name)}>
          {count(more, "more incident")}
        </a>
      )}
    </section>
  );
}

function countDown(summary: NamespaceSummaryOut): number {
  return summary.jobs_down + summary.monitors_down;
}

function Down({ number, to }: { number: number; to: string }) {
  if (number === 0) return "0 down";
  return (
    <a className="link tone-bad" href={to}>
      {number.toLocaleString("en")} down
    </a>
  );
}

/** A subject's error or, if it has none, its condition. */
function Cause({ subject }: { subject: SubjectOut | undefined }) {
  const zone = useZone();
  if (!subject) return null;
  return (
    <div className="dim cut">
      {subject.error ?? capitalize(describeCondition(subject, zone, serverTime.now()))}
    </div>
  );
}
