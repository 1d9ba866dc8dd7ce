import {
  IconArchive,
  IconBan,
  IconCheck,
  IconCircleDot,
  IconClockHour4,
  IconFlag,
  IconLoader2,
  IconPlayerPause,
  IconPlayerSkipForward,
  IconTrash,
  IconX,
} from "@tabler/icons-react";
import type { ReactNode } from "react";
import { stateDisplay, statusDisplay } from "../lib/labels";

const size = { size: 14, stroke: 2.25, "aria-hidden": true } as const;

// Each state has a distinct icon, so that colour is never the only cue.
const STATE_ICONS: Record<string, ReactNode> = {
  pending: <IconClockHour4 {...size} />,
  claimed: <IconLoader2 {...size} className="turning" />,
  succeeded: <IconCheck {...size} />,
  failed: <IconX {...size} />,
  cancelled: <IconBan {...size} />,
  skipped: <IconPlayerSkipForward {...size} />,
};

const STATUS_ICONS: Record<string, ReactNode> = {
  active: <IconCircleDot {...size} />,
  paused: <IconPlayerPause {...size} />,
  completed: <IconFlag {...size} />,
  cancelled: <IconBan {...size} />,
  retired: <IconArchive {...size} />,
  deleted: <IconTrash {...size} />,
};

/** An execution's state, as a coloured icon and a label. */
export function StateBadge({ state, extra }: { state: string; extra?: ReactNode }) {
  const { label, tone } = stateDisplay(state);
  return (
    <span className={`state tone-${tone}`} data-state={state}>
      {STATE_ICONS[state] ?? <IconCircleDot {...size} />}
      {label}
      {extra}
    </span>
  );
}

/** An execution's state as an icon only, with the label for screen readers. */
export function StateMark({ state }: { state: string }) {
  const { label, tone } = stateDisplay(state);
  return (
    <span className={`state tone-${tone}`} role="img" aria-label={label} title={label}>
      {STATE_ICONS[state] ?? <IconCircleDot {...size} />}
    </span>
  );
}

/** A job's status, as a coloured icon and a label. */
export function StatusBadge({ status }: { status: string }) {
  const { label, tone } = statusDisplay(status);
  return (
    <span className={`state tone-${tone}`} data-status={status}>
      {STATUS_ICONS[status] ?? <IconCircleDot {...size} />}
      {label}
    </span>
  );
}
