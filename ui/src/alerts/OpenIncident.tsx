import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { IncidentActions } from "./IncidentRow";
import { incidentsQuery } from "./queries";

/** Returns the open incident of a job or monitor, if it has one. */
export function useOpenIncident(subject: string) {
  return useQuery(incidentsQuery({ subject, open: true, limit: 1 })).data?.items[0];
}

export function OpenIncident({ subject }: { subject: string }) {
  const incident = useOpenIncident(subject);
  if (!incident) return null;
  return (
    <div className="entry-actions">
      <Link className="link subject-link" to={`/incidents/${incident.number}`}>
        Incident {incident.number}
      </Link>
      <IncidentActions incident={incident} withRepair={false} />
    </div>
  );
}
