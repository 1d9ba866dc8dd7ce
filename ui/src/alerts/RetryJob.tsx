import { Button } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { IconRefresh } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { api, unwrap } from "../api/client";
import { executionQuery, queryKeys } from "../api/queries";
import type { ExecutionOut, SubjectOut } from "../api/schema";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import { useRetry } from "../components/useRetry";

/** A Retry button for the subject's execution, if that has finished without success. */
export function RetrySubject({ subject }: { subject: SubjectOut }) {
  const id = subject.execution_id;
  const { data } = useQuery({ ...executionQuery(id ?? ""), enabled: Boolean(id) });
  return data?.finished_at && data.state !== "succeeded" ? <RetryButton execution={data} /> : null;
}

/** Retries the last failure of a job that is failing without an incident. */
export function RetryJob({ id }: { id: string }) {
  const { data } = useQuery({
    queryKey: [queryKeys.executions, "last-failure", id],
    queryFn: () =>
      unwrap(
        api.GET("/api/v1/jobs/{ref}/executions", {
          params: { path: { ref: id }, query: { state: ["failed"], limit: 1 } },
        }),
      ),
  });
  return data?.items[0] ? <RetryButton execution={data.items[0]} /> : null;
}

function RetryButton({ execution }: { execution: ExecutionOut }) {
  const { refusal } = useSession();
  const name = execution.job_name;
  const retry = useRetry(execution, (created) =>
    notifications.show({
      message: (
        <>
          {created.state === "skipped"
            ? `Not retried: ${name} has a full queue.`
            : `Retrying ${name}.`}{" "}
          <Link className="link" to={`/executions/${created.id}`}>
            View execution
          </Link>
        </>
      ),
    }),
  );
  return (
    <Guarded reason={refusal("retry")}>
      {(disabled) => (
        <Button
          variant="default"
          leftSection={<IconRefresh size={15} aria-hidden="true" />}
          loading={retry.pending}
          disabled={disabled}
          aria-label={`Retry ${name}`}
          onClick={retry.start}
        >
          Retry
        </Button>
      )}
    </Guarded>
  );
}
