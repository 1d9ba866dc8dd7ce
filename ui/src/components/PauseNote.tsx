import { Button } from "@mantine/core";
import { IconPlayerPause } from "@tabler/icons-react";
import type { PauseOut } from "../api/schema";
import { useSession } from "../api/session";
import { askForNote } from "./askForNote";
import { RelTime } from "./Time";

/** Who paused a job or monitor, when and why, at the top of its page. */
export function PauseNote({
  pause,
  onNote,
}: {
  pause: PauseOut | undefined;
  /** Repeats the pause with a note. */
  onNote: (note: string) => void;
}) {
  const { refusal } = useSession();
  if (!pause) return null;
  // Repeating a rule's pause would make it the user's, which ends the alerts.
  const editable = refusal("operator") === null && !pause.by.startsWith("rule ");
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
              onConfirm: (note) => note && onNote(note),
            })
          }
        >
          {label}
        </Button>
      )}
    </div>
  );
}
