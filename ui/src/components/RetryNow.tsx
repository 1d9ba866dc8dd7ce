import { Button } from "@mantine/core";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { jobMutations } from "../api/queries";
import type { ExecutionOut } from "../api/schema";
import { useSession } from "../api/session";
import { confirmRepeat } from "../work/confirmRepeat";
import { refreshWork } from "../work/requests";
import { Guarded } from "./Guarded";
import { showFailure } from "./Toasts";

/** Makes the next attempt of a run that waits for it. A pool's wait cannot be cut short. */
export function RetryNow({ run, onStarted }: { run: ExecutionOut; onStarted?: () => void }) {
  const client = useQueryClient();
  const { refusal } = useSession();
  const retry = useMutation({
    mutationFn: () => confirmRepeat((onRepeat) => jobMutations.retry(run.id, onRepeat)),
    onSuccess: onStarted,
    onError: (error) => showFailure(`${run.job_name} was not retried`, error),
    onSettled() {
      refreshWork(client);
      return client.invalidateQueries({ queryKey: ["retries"] });
    },
  });
  if (!run.next_attempt?.at) return null;
  return (
    <Guarded reason={refusal("retry")}>
      {(disabled) => (
        <Button
          variant="default"
          style={{ flex: "none" }}
          disabled={disabled}
          loading={retry.isPending}
          onClick={() => retry.mutate()}
        >
          Retry now
        </Button>
      )}
    </Guarded>
  );
}
