import { useQuery } from "@tanstack/react-query";
import { NewNamespace } from "../access/NewNamespace";
import { byUrgency, describeCondition } from "../alerts/format";
import { IncidentMark } from "../alerts/Severity";
import { SilenceMark } from "../alerts/Silenced";
import type { NamespaceSummaryOut, SubjectOut } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { Figure, SkeletonLines } from "../components/Panel";
import { RelTime } from "../components/Time";
import { serverTime } from "../lib/clock";
import { hrefOf } from "../lib/namespace";
import { useZone } from "../lib/prefs";
import { count, percent } from "../lib/text";
import { useTitle } from "../lib/useTitle";
import { namespaceSummaryQuery } from "../overview/queries";
import { StatusIcon } from "../overview/StatusIcon";
import { isTroubled, toneOf } from "../overview/statusSummary";

const TONE_ORDER = ["bad", "warn", "good", "quiet"];
const rankOf = ({ headline }: NamespaceSummaryOut) => TONE_ORDER.indexOf(toneOf(headline));

/** The state of every namespace that the key can access, those that need attention first. */
export default function Namespaces() {
  useTitle("All namespaces");
  const summary = useQuery({
    ...namespaceSummaryQuery(),
    refetchInterval: 15_000,
  });
  const items = summary.data?.items.toSorted(
    (a, b) => rankOf(a) - rankOf(b) || b.attention - a.attention,
  );
  const troubled = items?.filter(({ headline }) => isTroubled(headline)).length ?? 0;
  return (
    <>
      <div className="page-head">
        <div>
          <h1>All namespaces</h1>
          <div className="dim" role="status">
            {items &&
              `${count(items.length, "namespace")}, ${count(troubled, "needs", "need")} attention`}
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
  const { name, succeeded, failed, missed, incidents, headline, attention } = summary;
  const runs = succeeded + failed + missed;
  const more = attention - incidents.length;
  const tone = toneOf(headline);
  const number = (n: number) => n.toLocaleString("en");
  return (
    <section className="panel" aria-label={name}>
      <div className="panel-head">
        <h2>
          <a className="link wrap" href={hrefOf("/", name)}>
            {name}
          </a>
        </h2>
        <div className="aside namespace-headline" data-tip={headline.detail || undefined}>
          <span className={`state tone-${tone}`}>
            <StatusIcon tone={tone} size={14} />
            <span className="cut">{headline.title}</span>
          </span>
        </div>
      </div>
      <div className="figures">
        <Figure
          label="Needs attention"
          value={number(attention)}
          {...(attention > 0 && { tone })}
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
          note={<Unhealthy summary={summary} list="jobs" />}
        />
        <Figure
          label="Monitors"
          value={number(summary.monitors)}
          note={<Unhealthy summary={summary} list="monitors" />}
        />
      </div>
      {incidents.length > 0 && (
        <ul className="entries">
          {incidents.toSorted(byUrgency).map((incident) => (
            <li className="entry" key={incident.id}>
              <IncidentMark incident={incident} />
              <div className="entry-text">
                <a className="name entry-name" href={hrefOf(`/incidents/${incident.number}`, name)}>
                  {incident.title}
                </a>{" "}
                <SilenceMark silence={incident.silences[0]} />
                <Cause subject={incident.subjects[0]} />
                {incident.acknowledged_until && (
                  <div className="dim wrap">Acknowledged by {incident.acknowledged_by}</div>
                )}
              </div>
              <RelTime at={incident.opened_at} />
            </li>
          ))}
        </ul>
      )}
      {more > 0 && (
        <a className="link more-down" href={hrefOf("/", name)}>
          {incidents.length > 0 ? `${number(more)} more` : "See what needs attention"}
        </a>
      )}
    </section>
  );
}

function Unhealthy({ summary, list }: { summary: NamespaceSummaryOut; list: "jobs" | "monitors" }) {
  const link = (health: "down" | "unknown", tone: string) => (
    <a className={`link tone-${tone}`} href={hrefOf(`/${list}?health=${health}`, summary.name)}>
      {summary[`${list}_${health}`].toLocaleString("en")} {health}
    </a>
  );
  return (
    <>
      {summary[`${list}_down`] > 0 ? link("down", "bad") : "0 down"}
      {summary[`${list}_unknown`] > 0 && <>, {link("unknown", "warn")}</>}
    </>
  );
}

/** A subject's error or, if it has none, its condition. */
function Cause({ subject }: { subject: SubjectOut | undefined }) {
  const zone = useZone();
  if (!subject) return null;
  return (
    <div className="dim cut">
      {subject.error ?? describeCondition(subject, zone, serverTime.now())}
    </div>
  );
}
