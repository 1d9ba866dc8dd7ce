import { Button, Text } from "@mantine/core";
import { modals } from "@mantine/modals";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { ask } from "../api/client";
import { messageOf } from "../api/problem";
import type { PoolOut, PoolPurgeOut } from "../api/schema";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import { poolPath } from "./query";

/** The buttons that pause, resume and purge a pool. */
export function PoolActions({ pool }: { pool: PoolOut }) {
  const client = useQueryClient();
  const refused = useSession().refusal("operator");
  const handlers = {
    onError: (error: unknown) =>
      notifications.show({ color: "red", title: "Action failed", message: messageOf(error) }),
    onSettled: () => client.invalidateQueries({ queryKey: ["pools"] }),
  };
  const change = useMutation({
    mutationFn: (action: "pause" | "resume") => ask("POST", `${poolPath(pool.name)}/${action}`),
    ...handlers,
  });
  const purge = useMutation({
    mutationFn: () => ask<PoolPurgeOut>("POST", `${poolPath(pool.name)}/purge`),
    onSuccess: ({ purged }) =>
      notifications.show({
        message: `Purged ${pool.name}: ${purged.toLocaleString("en")} cancelled`,
      }),
    ...handlers,
  });
  const askToPurge = () =>
    modals.openConfirmModal({
      title: `Purge the backlog of ${pool.name}?`,
      children: (
        <Text size="sm">
          All waiting executions are cancelled, now {pool.waiting.toLocaleString("en")}. Running
          ones continue, and the jobs keep their schedules.
        </Text>
      ),
      labels: { confirm: "Purge", cancel: "Keep waiting" },
      confirmProps: { color: "red.8" },
      onConfirm: () => purge.mutate(),
    });
  const button = (label: string, onClick: () => void, reason = refused) => (
    <Guarded reason={reason}>
      {(disabled) => (
        <Button variant="default" disabled={disabled} onClick={onClick}>
          {label}
        </Button>
      )}
    </Guarded>
  );
  return (
    <>
      {pool.held_until && !pool.paused && button("Resume now", () => change.mutate("resume"))}
      {button(pool.paused ? "Resume" : "Pause", () =>
        change.mutate(pool.paused ? "resume" : "pause"),
      )}
      {button(
        "Purge backlog",
        askToPurge,
        refused ?? (pool.waiting ? null : "No executions are waiting"),
      )}
    </>
  );
}
