import { Button, type ButtonProps } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { IconRefresh } from "@tabler/icons-react";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { Link } from "react-router";
import { api, take } from "../api/client";
import { messageOf } from "../api/problem";
import { changes, keys } from "../api/queries";
import { useSession } from "../api/session";
import { askBefore } from "../components/askBefore";
import { Guarded } from "../components/Guarded";

/** Runs again what a job failed, or missed, last. */
export function RetryJob({ id, name, ...rest }: ButtonProps & { id: string; name: string }) {
  const client = useQueryClient();
  const { refusal } = useSession();
  const complain = (error: unknown) =>
    notifications.show({
      color: "red",
      title: `Could not retry ${name}`,
      message: messageOf(error),
    });
  const retry = useMutation({
    mutationFn: (execution: string) => changes.retry(execution),
    onSuccess: (made) =>
      notifications.show({
        message: (
          <>
            Retrying {name}.{" "}
            <Link className="link" to={`/executions/${made.id}`}>
              View execution
            </Link>
          </>
        ),
      }),
    onError: complain,
    onSettled: () => client.invalidateQueries({ queryKey: [keys.executions] }),
  });
  const find = useMutation({
    mutationFn: async () => {
      const found = await take(
        api.GET("/api/v1/jobs/{ref}/executions", {
          params: { path: { ref: id }, query: { state: ["failed", "skipped"], limit: 1 } },
        }),
      );
      const last = found.items[0];
      if (!last) throw new Error("No failed execution to retry.");
      const job = await take(api.GET("/api/v1/jobs/{ref}", { params: { path: { ref: id } } }));
      return { last, job };
    },
    onSuccess: ({ last, job }) =>
      askBefore(`Run ${name} again?`, "Run again", job.delivery, () => retry.mutate(last.id)),
    onError: complain,
  });
  return (
    <Guarded reason={refusal("operator")}>
      {(disabled) => (
        <Button
          variant="default"
          leftSection={<IconRefresh size={15} aria-hidden="true" />}
          {...rest}
          loading={find.isPending || retry.isPending}
          disabled={disabled}
          aria-label={`Retry ${name}`}
          onClick={() => find.mutate()}
        >
          Retry
        </Button>
      )}
    </Guarded>
  );
}
