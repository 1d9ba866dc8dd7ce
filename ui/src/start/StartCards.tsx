import { IconAlarm, IconArrowRight, IconFileImport, IconHeartbeat } from "@tabler/icons-react";
import { Link } from "react-router";
import { useSession } from "../api/session";
import { STARTS, type StartName } from "./starts";
import "./start.css";

const ICONS = { job: IconAlarm, monitor: IconHeartbeat, import: IconFileImport };

/** The three ways to begin. The overview loads it lazily, because only new namespaces need it. */
export default function StartCards() {
  const refused = useSession().refusal("define");
  if (refused)
    return <div className="note dim">You cannot create jobs or monitors. {refused}.</div>;
  return (
    <ul className="starts" aria-label="Get started">
      {(Object.keys(STARTS) as StartName[]).map((name) => {
        const { title, description, steps } = STARTS[name];
        const Icon = ICONS[name];
        return (
          <li key={name}>
            <Link className="panel start" to={`/start/${name}`}>
              <span className="start-icon">
                <Icon size={22} stroke={1.75} aria-hidden="true" />
              </span>
              <h2>{title}</h2>
              <p className="dim">{description}</p>
              <span className="start-go">
                Start <IconArrowRight size={15} aria-hidden="true" />
                <span className="dim">{Object.keys(steps).length} steps</span>
              </span>
            </Link>
          </li>
        );
      })}
    </ul>
  );
}
