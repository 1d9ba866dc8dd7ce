import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { HealthBadge } from "../components/HealthBadge";
import { Panel, SkeletonLines } from "../components/Panel";
import { HEALTHS } from "../monitors/labels";
import { monitorCountQuery } from "../monitors/queries";

/** The number of monitors in each health state. */
export function MonitorCounts() {
  const counts = useQuery(monitorCountQuery());
  const presentHealths = HEALTHS.filter((health) => (counts.data?.[health] ?? 0) > 0);
  return (
    <Panel
      title="Monitors"
      flush
      aside={
        <Link className="link" to="/monitors">
          All monitors
        </Link>
      }
    >
      {counts.error ? (
        <div className="blank">Not available for keys limited to tags.</div>
      ) : !counts.data ? (
        <SkeletonLines count={4} />
      ) : presentHealths.length === 0 ? (
        <div className="blank">
          No monitors yet.{" "}
          <Link className="link" to="/monitors/new">
            Create a monitor
          </Link>
        </div>
      ) : (
        <ul className="rows">
          {presentHealths.map((health) => (
            <li key={health}>
              <Link className="name state" to={`/monitors?health=${health}`}>
                <HealthBadge health={health} />
              </Link>
              <span className="end">{counts.data[health].toLocaleString("en")}</span>
            </li>
          ))}
        </ul>
      )}
    </Panel>
  );
}
