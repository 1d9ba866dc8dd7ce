import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { incidentQuery } from "../alerts/queries";
import type { WarningOut } from "../api/schema";
import { formatWarning } from "../lib/text";
import { ProblemPanel } from "./ProblemPanel";

interface Props {
  /** The warnings about one job or monitor, such as an unusual number. */
  warnings: readonly WarningOut[];
}

/** The panel of a job or monitor that has no other problem than its warnings. */
export function WarningPanel({ warnings: [first, ...others] }: Props) {
  return first && <LeadingWarning key={first.incident} warning={first} warnings={others} />;
}

function LeadingWarning({ warning, warnings }: Props & { warning: WarningOut }) {
  const incident = useQuery(incidentQuery(String(warning.incident))).data;
  return (
    <ProblemPanel
      tone="warn"
      headline={warning.cause ?? warning.title}
      cause={warning.remedy && formatWarning(warning.remedy)}
      incident={incident}
      entry={{ since: warning.since }}
    >
      <WarningLines warnings={warnings} />
    </ProblemPanel>
  );
}

/** Warnings inside the panel about the problem `besides`. Their incidents have the remedies. */
export function WarningLines({ warnings, besides }: Props & { besides?: string }) {
  return warnings
    .filter(({ kind }) => kind !== besides)
    .map(({ kind, title, cause, incident }) => (
      <div key={`${kind}/${incident}`}>
        <strong className="tone-warn">Warning:</strong> {cause ?? title}{" "}
        <Link className="link nowrap" to={`/incidents/${incident}`}>
          Incident {incident}
        </Link>
      </div>
    ));
}
