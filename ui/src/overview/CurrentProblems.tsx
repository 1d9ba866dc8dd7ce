import type { ReactNode } from "react";
import { Link } from "react-router";
import { byUrgency } from "../alerts/format";
import { IncidentRow } from "../alerts/IncidentRow";
import { SilenceMark } from "../alerts/Silenced";
import { useSilences } from "../alerts/useSilences";
import type { ActiveSilenceOut } from "../api/schema";
import { HealthIcon } from "../components/HealthBadge";
import { useTicking } from "../components/Time";
import { describeJobHealth } from "../jobs/health";
import { serverTime } from "../lib/clock";
import { useZone } from "../lib/prefs";
import { count } from "../lib/text";
import { describeHealth } from "../monitors/labels";
import { WorkButton } from "../work/WorkButton";
import { type Problems, withoutIncident } from "./problems";

export const MAX_ROWS = 10;

/** The open incidents, most urgent first, followed by what is down and has no incident. */
export function CurrentProblems({ problems }: { problems: Problems }) {
  const { incidents } = problems;
  const freeRows = Math.max(0, MAX_ROWS - incidents.length);
  const jobs = withoutIncident(problems.jobs.items, incidents).slice(0, freeRows);
  const monitors = withoutIncident(problems.monitors.items, incidents).slice(
    0,
    freeRows - jobs.length,
  );
  const silences = [
    ...useSilences("job", jobs.map(idOf)),
    ...useSilences("monitor", monitors.map(idOf)),
  ];
  const silenceOf = (id: string) => silences.find((silence) => silence.subject_ids.includes(id));
  if (incidents.length + jobs.length + monitors.length === 0) return null;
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
        {jobs.map((job) => (
          <DownRow
            key={job.id}
            list="jobs"
            name={job.name}
            describe={(zone, now) => describeJobHealth(job, zone, now)}
            error={job.health?.error}
            silence={silenceOf(job.id)}
          >
            <WorkButton action="repair" jobs={[job]} of={job.name} />
          </DownRow>
        ))}
        {monitors.map((monitor) => (
          <DownRow
            key={monitor.id}
            list="monitors"
            name={monitor.name}
            describe={(zone, now) => describeHealth(monitor, zone, now)}
            error={monitor.error}
            silence={silenceOf(monitor.id)}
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

function idOf({ id }: { id: string }): string {
  return id;
}

function DownRow({
  list,
  name,
  describe,
  error,
  silence,
  children,
}: {
  list: "jobs" | "monitors";
  name: string;
  describe: (zone: string, now: number) => string;
  error: string | null | undefined;
  silence: ActiveSilenceOut | undefined;
  children?: ReactNode;
}) {
  const zone = useZone();
  const condition = useTicking(() => describe(zone, serverTime.now()));
  return (
    <li className="entry" data-failing={name}>
      <span className="state tone-bad" role="img" aria-label="Down">
        <HealthIcon health="down" size={15} />
      </span>
      <div className="entry-text">
        <Link className="name entry-name" to={`/${list}/${encodeURIComponent(name)}`}>
          {name}
        </Link>{" "}
        <SilenceMark silence={silence} />
        <div>{condition}</div>
        {error && <div className="dim cut">{error}</div>}
      </div>
      {children && <div className="entry-actions">{children}</div>}
    </li>
  );
}
