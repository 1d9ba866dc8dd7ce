import { Text } from "@mantine/core";
import { modals } from "@mantine/modals";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import type { MonitorOut } from "../api/schema";
import { askForNote } from "../components/askForNote";
import { showFailure } from "../components/Toasts";
import { MONITORS, monitorMutations, monitorQuery } from "./queries";

/** The actions on one monitor, with their dialogs. */
export function useMonitorActions(monitor: MonitorOut, onRemoved: () => void) {
  const client = useQueryClient();
  const showError = (error: unknown) => showFailure("Action failed", error);
  // The response to an action lacks the words for the new health.
  const updateCache = () => client.invalidateQueries({ queryKey: [MONITORS] });
  const pause = useMutation({
    mutationFn: (until: string | null) => monitorMutations.pause(monitor.id, until ?? undefined),
    onSuccess: updateCache,
    onError: showError,
  });
  const explainPause = useMutation({
    mutationFn: (note: string) =>
      monitorMutations.pause(monitor.id, monitor.paused_until ?? undefined, note),
    onSuccess: updateCache,
    onError: showError,
  });
  const resume = useMutation({
    mutationFn: () => monitorMutations.resume(monitor.id),
    onSuccess: updateCache,
    onError: showError,
  });
  const cancel = useMutation({
    mutationFn: (note: string | null) => monitorMutations.cancel(monitor.id, note),
    onSuccess: updateCache,
    onError: showError,
  });
  const remove = useMutation({
    mutationFn: () => monitorMutations.remove(monitor.id),
    onSuccess: () => {
      notifications.show({ message: `${monitor.name} deleted` });
      onRemoved();
      client.removeQueries({ queryKey: monitorQuery(monitor.name).queryKey });
      void client.invalidateQueries({ queryKey: [MONITORS] });
    },
    onError: showError,
  });
  return {
    pause,
    explainPause,
    resume,
    askToCancel: () =>
      askForNote({
        title: `Stop waiting for ${monitor.name}?`,
        text: "The current run will not raise an alert. The program is not stopped, and its next run is expected as usual.",
        labels: { confirm: "Stop waiting", cancel: "Keep waiting" },
        onConfirm: (note) => cancel.mutate(note),
      }),
    askToRemove: () =>
      modals.openConfirmModal({
        title: `Delete ${monitor.name}?`,
        children: (
          <Text size="sm">
            Its history is deleted, and its ping URL will return 404. This cannot be undone.
          </Text>
        ),
        labels: { confirm: "Delete", cancel: "Cancel" },
        confirmProps: { color: "red.8" },
        onConfirm: () => remove.mutate(),
      }),
  };
}
