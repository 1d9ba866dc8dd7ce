import { useMutation, useQueryClient } from "@tanstack/react-query";
import type { IncidentOut } from "../api/schema";
import { useSession } from "../api/session";
import { askForNote } from "../components/askForNote";
import { showFailure } from "../components/Toasts";
import { MARK } from "../lib/permissions";
import { offerMark } from "../work/offers";
import { subjectsToMark } from "./format";
import { incidentMutations, incidentQuery } from "./queries";

/** The actions that acknowledge and close an incident, with their dialogs. */
export function useIncident(incident: IncidentOut) {
  const client = useQueryClient();
  const { refusal } = useSession();
  const options = {
    onSuccess: (after: IncidentOut) =>
      client.setQueryData(incidentQuery(String(after.number)).queryKey, after),
    onError: (error: unknown) => showFailure("Could not update the incident", error),
    onSettled: () => client.invalidateQueries({ queryKey: ["incidents"] }),
  };
  const acknowledge = useMutation({
    mutationFn: () => incidentMutations.acknowledge(incident.id),
    ...options,
  });
  const acknowledgeWithNote = useMutation({
    mutationFn: (note: string | null) => incidentMutations.acknowledge(incident.id, note),
    ...options,
  });
  const close = useMutation({
    mutationFn: (note: string | null) => incidentMutations.close(incident.id, note),
    ...options,
  });
  return {
    acknowledge,
    closing: close.isPending,
    askToAcknowledge: () =>
      askForNote({
        title: `Acknowledge incident ${incident.number} with a note`,
        text: "Reminders and escalations are suspended for 24 hours.",
        labels: { confirm: "Acknowledge" },
        onConfirm: (note) => acknowledgeWithNote.mutate(note),
      }),
    askToClose: () =>
      askForNote({
        title: `Close incident ${incident.number}?`,
        text: "Reminders stop, and all channels show it as closed. Another failure opens a new incident. A job that a rule has paused stays paused, in your name.",
        labels: { confirm: "Close incident" },
        onConfirm: (note) =>
          close.mutate(note, {
            onSuccess: () =>
              refusal(...MARK) === null && void offerMark(subjectsToMark(incident.subjects)),
          }),
      }),
  };
}
