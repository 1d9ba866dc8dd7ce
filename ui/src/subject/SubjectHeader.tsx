import type { ReactNode } from "react";
import { Link } from "react-router";
import { Links } from "../alerts/Links";
import type { JobOut, MonitorOut } from "../api/schema";
import { Recipients } from "./Recipients";
import "./subject.css";

interface Props {
  kind: "job" | "monitor";
  subject: JobOut | MonitorOut;
  title: string;
  badge: ReactNode;
  /** The parts of the line below the title. Empty ones are left out. */
  about: readonly (string | null | undefined)[];
  facts: ReactNode;
  /** The actions. */
  children: ReactNode;
}

/** The header of a job's or monitor's page: what it is, how it is, and who is alerted. */
export function SubjectHeader({ kind, subject, title, badge, about, facts, children }: Props) {
  return (
    <div className="page-head subject-page-head">
      <h1>
        {title}
        {badge}
        {subject.tags.map((tag) => (
          <Link key={tag} className="tag" to={`/${kind}s?tag=${encodeURIComponent(tag)}`}>
            {tag}
          </Link>
        ))}
      </h1>
      <div className="actions">{children}</div>
      <div className="subject-about">
        <div className="dim">{about.filter(Boolean).join(" · ")}</div>
        <div className="subject-facts">
          {facts}
          <Recipients kind={kind} subject={subject} />
          {subject.owner && <Fact label="Owner:">{subject.owner}</Fact>}
          <Links links={subject.links ?? []} />
        </div>
      </div>
    </div>
  );
}

export function Fact({ label, children }: { label: string; children: ReactNode }) {
  return (
    <span>
      <span className="dim">{label}</span> {children}
    </span>
  );
}
