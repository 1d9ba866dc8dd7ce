import { Button } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";
import type { PoolOut } from "../api/schema";
import { useSession } from "../api/session";
import { askForNote } from "../components/askForNote";
import { Guarded } from "../components/Guarded";
import { PauseNote } from "../components/PauseNote";
import { showFailure } from "../components/Toasts";
import { ALL_TAGS } from "../lib/permissions";

const onError = (error: unknown) => showFailure("Action failed", error);

/** Who paused a pool and why. */
export function PoolPauseNote({ pool }: { pool: PoolOut }) {
  if (!pool.paused) return null;
  const saveNote = (note: string) =>
    unwrap(
      api.POST("/api/v1/pools/{name}/pause", {
        params: { path: { name: pool.name } },
        body: { note },
      }),
    );
  return (
    <PauseNote
      kind="pool"
      id={pool.name}
      onNote={(note, done) => void saveNote(note).then(done, onError)}
    />
  );
}

/** The buttons that pause, resume and purge a pool. */
export function PoolActions({ pool }: { pool: PoolOut }) {
  const client = useQueryClient();
  const { refusal } = useSession();
  const toggle = pool.paused ? "resume" : "pause";
  const params = { path: { name: pool.name } };
  const handlers = {
    onError,
    onSettled: () => client.invalidateQueries({ queryKey: ["pools"] }),
  };
  const change = useMutation({
    mutationFn: (action: "pause" | "resume") =>
      unwrap(api.POST(`/api/v1/pools/{name}/${action}`, { params })),
    ...handlers,
  });
  const purge = useMutation({
    mutationFn: (note: string | null) =>
      unwrap(api.POST("/api/v1/pools/{name}/purge", { params, body: { note } })),
    onSuccess: ({ purged }) =>
      notifications.show({
        message: `Purged ${pool.name}: ${purged.toLocaleString("en")} cancelled`,
      }),
    ...handlers,
  });
  const askToPurge = () =>
    askForNote({
      title: `Purge the backlog of ${pool.name}?`,
      text: `All waiting runs are cancelled, now ${pool.waiting.toLocaleString("en")}. Running ones continue, and the jobs keep their schedules.`,
      labels: { confirm: "Purge", cancel: "Keep waiting" },
      danger: true,
      onConfirm: (note) => purge.mutate(note),
    });
  const button = (label: string, onClick: () => void, reason: string | null) => (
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
      {pool.held_until &&
        !pool.paused &&
        button("Resume now", () => change.mutate("resume"), refusal("resume", ALL_TAGS))}
      {button(
        pool.paused ? "Resume" : "Pause",
        () => change.mutate(toggle),
        refusal(toggle, ALL_TAGS),
      )}
      {button(
        "Purge backlog",
        askToPurge,
        refusal("cancel", ALL_TAGS) ?? (pool.waiting ? null : "No runs are waiting"),
      )}
    </>
  );
}
