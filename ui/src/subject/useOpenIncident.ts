import { useQuery } from "@tanstack/react-query";
import { incidentsQuery } from "../alerts/queries";

/** The open incident of a job or monitor, and its `entry` there while it has not recovered. */
export function useOpenIncident(subject: string) {
  const incident = useQuery(incidentsQuery({ subject, open: true, limit: 1 })).data?.items[0];
  const entry = incident?.subjects.find(({ id, recovered_at }) => id === subject && !recovered_at);
  return { incident, entry };
}
