import { Button } from "@mantine/core";
import { IconPlayerPause } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";
import { useSession } from "../api/session";
import { askForNote } from "./askForNote";
import { RelTime } from "./Time";

type PausedKind = "job" | "monitor" | "pool";

function fetchPause(kind: PausedKind, id: string) {
  return kind === "pool"
    ? unwrap(api.GET("/api/v1/pools/{name}/pause", { params: { path: { name: id } } }))
    : unwrap(api.GET(`/api/v1/${kind}s/{ref}/pause`, { params: { path: { ref: id } } }));
}

/** Shows who paused a job, monitor or pool, when and why. Render it only during a pause. */
export function PauseNote({
  kind,
  id,
  onNote,
}: {
  kind: PausedKind;
  /** The ID of a job or monitor, or the name of a pool. */
  id: string;
  /** Saves a note by pausing again. It must call `done` afterwards, which reloads the note. */
  onNote: (note: string, done: () => void) => void;
}) {
  const { refusal } = useSession();
  const { data, refetch } = useQuery({
    queryKey: ["pause", kind, id],
    queryFn: () => fetchPause(kind, id),
    refetchInterval: 5_000, // A new note causes no event.
    gcTime: 0,
  });
  const pause = data?.pause;
  if (!pause) return null;
  // Repeating a rule's pause would make it the user's, which ends the alerts.
  const editable = refusal("pause") === null && !pause.by_rule;
  const label = pause.note ? "Change the note" : "Add a note";
  return (
    <div className="note silence-note trouble" data-testid="pause">
      <IconPlayerPause size={17} className="tone-warn" aria-hidden="true" />
      <div className="grow wrap">
        <strong>Paused by {pause.by}</strong> <RelTime at={pause.at} />
        {pause.note && <div>{pause.note}</div>}
      </div>
      {editable && (
        <Button
          variant="default"
          onClick={() =>
            askForNote({
              title: label,
              labels: { confirm: "Save" },
              onConfirm: (note) => note && onNote(note, () => void refetch()),
            })
          }
        >
          {label}
        </Button>
      )}
    </div>
  );
}
