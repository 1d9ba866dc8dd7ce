import {
  IconPlayerPause,
  IconPlayerPlay,
  IconPlayerTrackNext,
  IconTool,
  IconTrash,
} from "@tabler/icons-react";
import type { JobOut } from "../api/schema";
import { useSession } from "../api/session";
import { BulkBar } from "../components/BulkBar";
import type { Selection } from "../components/selection";
import { type JobAction, PERMISSIONS } from "../components/useJobActions";
import { openWorkDialog } from "../work/dialog";
import { canTrigger } from "./query";

/** Each action applies only to the selected jobs whose status allows it. */
const ACTIONS = [
  {
    action: "pause",
    label: "Pause",
    Icon: IconPlayerPause,
    allows: (job: JobOut) => job.status === "active",
    none: "No selected job is active.",
  },
  {
    action: "resume",
    label: "Resume",
    Icon: IconPlayerPlay,
    allows: (job: JobOut) => job.status === "paused",
    none: "No selected job is paused.",
  },
  {
    action: "trigger",
    label: "Run…",
    Icon: IconPlayerTrackNext,
    allows: canTrigger,
    none: "All selected jobs are cancelled.",
  },
  { action: "remove", label: "Delete", Icon: IconTrash, allows: () => true, none: null },
] as const;

/** The actions on all selected jobs. */
export function JobBulkBar({
  selection,
  onAction,
}: {
  selection: Selection<JobOut>;
  onAction: (action: JobAction, jobs: readonly JobOut[]) => void;
}) {
  const { refusal } = useSession();
  const actions = ACTIONS.map(({ action, label, Icon, allows, none }) => {
    const eligible = selection.items.filter(allows);
    return {
      label,
      Icon,
      danger: action === "remove",
      refusal: refusal(PERMISSIONS[action]) ?? (eligible.length > 0 ? null : none),
      onClick: () => onAction(action, eligible),
    };
  });
  const repair = {
    label: "Repair…",
    Icon: IconTool,
    refusal: refusal("retry"),
    onClick: () => openWorkDialog({ action: "repair", jobs: selection.items }),
  };
  return (
    <BulkBar
      kind="job"
      selected={selection.items}
      actions={[repair, ...actions]}
      onClear={selection.clear}
    />
  );
}
