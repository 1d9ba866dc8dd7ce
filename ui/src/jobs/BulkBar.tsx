import { ActionIcon, Button } from "@mantine/core";
import {
  IconCopy,
  IconPencil,
  IconPlayerPause,
  IconPlayerPlay,
  IconPlayerTrackNext,
  IconTrash,
  IconX,
} from "@tabler/icons-react";
import type { JobOut } from "../api/schema";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import { type JobAction, PERMISSIONS } from "../components/useJobActions";
import { count } from "../lib/text";

const ACTIONS = [
  ["pause", "Pause", <IconPlayerPause key="i" size={14} aria-hidden="true" />],
  ["resume", "Resume", <IconPlayerPlay key="i" size={14} aria-hidden="true" />],
  ["trigger", "Trigger", <IconPlayerTrackNext key="i" size={14} aria-hidden="true" />],
  ["remove", "Delete", <IconTrash key="i" size={14} aria-hidden="true" />],
] as const;

/** The actions on all selected jobs. */
export function BulkBar({
  selected,
  onAction,
  onChange,
  onCopy,
  onClear,
}: {
  selected: readonly JobOut[];
  onAction: (action: JobAction, jobs: readonly JobOut[]) => void;
  onChange: () => void;
  onCopy: () => void;
  onClear: () => void;
}) {
  const { refusal } = useSession();
  return (
    <section className="bulk" aria-label="Bulk actions">
      <strong className="num" role="status">
        {count(selected.length, "job")}
      </strong>
      <Guarded reason={refusal("define")}>
        {(disabled) => (
          <Button
            color="dark.4"
            leftSection={<IconPencil size={14} aria-hidden="true" />}
            disabled={disabled}
            onClick={onChange}
          >
            Change…
          </Button>
        )}
      </Guarded>
      <Button
        color="dark.4"
        leftSection={<IconCopy size={14} aria-hidden="true" />}
        onClick={onCopy}
      >
        Copy to…
      </Button>
      {ACTIONS.map(([action, label, icon]) => {
        const eligible = eligibleJobs(action, selected);
        const none = eligible.length === 0;
        return (
          <Guarded
            key={action}
            reason={refusal(PERMISSIONS[action]) ?? (none ? NONE_ELIGIBLE[action] : null)}
          >
            {(disabled) => (
              <Button
                color={action === "remove" ? "red.8" : "dark.4"}
                leftSection={icon}
                disabled={disabled}
                onClick={() => onAction(action, eligible)}
              >
                {label}
              </Button>
            )}
          </Guarded>
        );
      })}
      <ActionIcon variant="transparent" c="white" onClick={onClear} aria-label="Clear selection">
        <IconX size={16} aria-hidden="true" />
      </ActionIcon>
    </section>
  );
}

const NONE_ELIGIBLE: Record<Exclude<JobAction, "skip" | "unskip">, string> = {
  pause: "No selected job is active.",
  resume: "No selected job is paused.",
  trigger: "All selected jobs are cancelled.",
  remove: "",
};

/** The jobs whose status allows the action. */
function eligibleJobs(action: JobAction, jobs: readonly JobOut[]): readonly JobOut[] {
  if (action === "pause") return jobs.filter((job) => job.status === "active");
  if (action === "resume") return jobs.filter((job) => job.status === "paused");
  if (action === "trigger") return jobs.filter((job) => job.status !== "cancelled");
  return jobs;
}
