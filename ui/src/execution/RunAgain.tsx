import { Button } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { IconPlayerTrackNext } from "@tabler/icons-react";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { jobQuery } from "../api/jobs";
import { messageOf } from "../api/problem";
import type { ExecutionOut } from "../api/schema";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import { useJobActions } from "../components/useJobActions";

/** Opens the trigger dialog of an execution's job, with the execution's parameters filled in. */
export function RunAgain({ execution }: { execution: ExecutionOut }) {
  const client = useQueryClient();
  const { refusal } = useSession();
  const { triggerWithOptions } = useJobActions();
  const open = useMutation({
    mutationFn: () => client.fetchQuery(jobQuery(execution.job_id)),
    onSuccess: (job) => triggerWithOptions(job, execution.params),
    onError: (error) =>
      notifications.show({
        color: "red",
        title: "Could not run it again",
        message: messageOf(error),
      }),
  });
  return (
    <Guarded reason={refusal("trigger")}>
      {(disabled) => (
        <Button
          variant="default"
          leftSection={<IconPlayerTrackNext size={15} aria-hidden="true" />}
          loading={open.isPending}
          disabled={disabled}
          onClick={() => open.mutate()}
        >
          Run again…
        </Button>
      )}
    </Guarded>
  );
}
