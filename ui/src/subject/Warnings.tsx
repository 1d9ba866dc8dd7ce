import { Link } from "react-router";
import type { ComponentProblemOut } from "../api/schema";
import { ProblemPanel } from "./ProblemPanel";
import { useOpenIncident } from "./useOpenIncident";

interface Props {
  /** The warnings about one job or monitor, such as an unusual number. */
  warnings: readonly ComponentProblemOut[];
}

/** The panel of a job or monitor that has no other problem than its warnings. */
export function WarningPanel({ warnings: [first, ...others] }: Props) {
  return first && <LeadingWarning key={first.id} warning={first} warnings={others} />;
}

function LeadingWarning({ warning, warnings }: Props & { warning: ComponentProblemOut }) {
  const { incident } = useOpenIncident(warning.id);
  return (
    <ProblemPanel
      tone="warn"
      headline={warning.cause}
      cause={warning.remedy}
      incident={incident}
      since={warning.since}
    >
      <WarningLines warnings={warnings} />
    </ProblemPanel>
  );
}

/** Warnings inside the panel about another problem. Their incidents have the remedies. */
export function WarningLines({ warnings }: Props) {
  return warnings.map((warning) => <WarningLine key={warning.id} warning={warning} />);
}

function WarningLine({ warning }: { warning: ComponentProblemOut }) {
  const { incident } = useOpenIncident(warning.id);
  return (
    <div>
      <strong className="tone-warn">Warning:</strong> {warning.cause}{" "}
      {incident ? (
        <Link className="link nowrap" to={`/incidents/${incident.number}`}>
          Incident {incident.number}
        </Link>
      ) : (
        <span className="dim">{warning.remedy}</span>
      )}
    </div>
  );
}
