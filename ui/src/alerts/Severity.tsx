import { IconAlertTriangle, IconCheck, IconInfoCircle, IconUrgent } from "@tabler/icons-react";
import type { ReactNode } from "react";
import type { IncidentOut } from "../api/schema";
import { severityDisplay } from "./format";

const size = { size: 15, stroke: 2, "aria-hidden": true } as const;

// Each severity has its own icon, so that it does not depend on colour alone.
const ICONS: Record<string, ReactNode> = {
  critical: <IconUrgent {...size} />,
  warning: <IconAlertTriangle {...size} />,
  info: <IconInfoCircle {...size} />,
};

/** Shows a severity as a coloured icon and a label. */
export function SeverityBadge({ severity }: { severity: string }) {
  const { label, tone } = severityDisplay(severity);
  return (
    <span className={`state tone-${tone}`} data-severity={severity}>
      {ICONS[severity] ?? <IconInfoCircle {...size} />}
      {label}
    </span>
  );
}

/** Shows a severity as a coloured icon, at the start of a row. */
export function SeverityMark({ severity }: { severity: string }) {
  const { label, tone } = severityDisplay(severity);
  return (
    <span className={`state tone-${tone}`} role="img" aria-label={label} data-tip={label}>
      {ICONS[severity] ?? <IconInfoCircle {...size} />}
    </span>
  );
}

/** The severity icon of an open incident, or a tick for a closed one. */
export function IncidentMark({ incident }: { incident: IncidentOut }) {
  if (incident.closed_at === null) return <SeverityMark severity={incident.severity} />;
  return (
    <span className="state tone-quiet" role="img" aria-label="Closed" data-tip="Closed">
      <IconCheck {...size} />
    </span>
  );
}
