import { Text } from "@mantine/core";
import { modals } from "@mantine/modals";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { jobQuery } from "../api/jobs";
import { messageOf } from "../api/problem";
import { jobMutations, queryKeys } from "../api/queries";
import type { ExecutionOut } from "../api/schema";
import { AT_MOST_ONCE_WARNING } from "../lib/labels";
import { count } from "../lib/text";
import { confirmIfAtMostOnce } from "./confirmIfAtMostOnce";

/** Retries an execution, after confirmation for a range of skipped runs or an at-most-once job. */
export function useRetry(execution: ExecutionOut, onDone: (created: ExecutionOut) => void) {
  const client = useQueryClient();
  const runCount = execution.skipped_count ?? 1;
  const onError = (error: unknown) =>
    notifications.show({
      color: "red",
      title: `Could not retry ${execution.job_name}`,
      message: messageOf(error),
    });
  const retry = useMutation({
    mutationFn: () => jobMutations.retry(execution.id),
    onSuccess: (created) => {
      if (created.retries?.left_out) {
        notifications.show({
          color: "yellow",
          autoClose: false,
          title: `${created.retries.started} of ${count(created.retries.found, "run")} scheduled`,
          message: "The job's queue is full. Retry again when these have finished.",
        });
      }
      onDone(created);
    },
    onError,
    onSettled: () => client.invalidateQueries({ queryKey: [queryKeys.executions] }),
  });
  // The retry uses the job's current definition.
  const confirmRetry = useMutation({
    mutationFn: () => client.fetchQuery(jobQuery(execution.job_id)),
    onSuccess: ({ name, delivery }) => {
      if (runCount === 1) {
        confirmIfAtMostOnce(`Retry ${name}?`, "Retry", delivery, () => retry.mutate());
        return;
      }
      modals.openConfirmModal({
        title: `Make up for ${count(runCount, "skipped run")} of ${name}?`,
        children: (
          <Text size="sm">
            They start one per second, oldest first, each with its original scheduled time.{" "}
            {delivery === "at_most_once" && AT_MOST_ONCE_WARNING}
          </Text>
        ),
        labels: { confirm: "Run all", cancel: "Cancel" },
        onConfirm: () => retry.mutate(),
      });
    },
    onError,
  });
  return { start: () => confirmRetry.mutate(), pending: confirmRetry.isPending || retry.isPending };
}
