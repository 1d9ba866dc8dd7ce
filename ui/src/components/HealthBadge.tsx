import {
  IconAlertTriangle,
  IconCheck,
  IconCircleDashed,
  IconClockExclamation,
  IconFlag,
  IconPlayerPause,
  IconQuestionMark,
  IconX,
} from "@tabler/icons-react";
import type { WarningOut as Warning } from "../api/schema";
import { capitalize } from "../lib/text";
import { healthTone } from "../monitors/labels";

// Each health has its own icon, so that colour is never the only cue.
const ICONS: Record<string, typeof IconX> = {
  new: IconCircleDashed,
  up: IconCheck,
  late: IconClockExclamation,
  down: IconX,
  unknown: IconQuestionMark,
  paused: IconPlayerPause,
  ended: IconFlag,
};

export function HealthIcon({ health, size = 14 }: { health: string; size?: number }) {
  const Icon = ICONS[health] ?? IconQuestionMark;
  return <Icon size={size} stroke={2.25} aria-hidden="true" />;
}

/** What the server says about the health of one job or monitor. */
export interface Condition {
  label: string;
  summary?: string | null;
  warnings?: readonly Warning[];
}

/**
 * A health as a coloured icon and a label. With the `condition` of a job or monitor, the label is
 * the server's, which may be the reason. What has an open warning is never green.
 */
export function HealthBadge({
  health,
  condition,
}: {
  health: string;
  condition?: Condition | null;
}) {
  const tone = healthTone(health);
  const isWarned = Boolean(condition?.warnings?.length) && ["good", "busy"].includes(tone);
  const label = condition?.label ?? capitalize(health);
  return (
    <span
      className={`state health-badge tone-${isWarned ? "warn" : tone}`}
      data-health={health}
      data-tip={condition?.summary ?? undefined}
    >
      {isWarned ? (
        <IconAlertTriangle size={14} stroke={2.25} aria-hidden="true" />
      ) : (
        <HealthIcon health={health} />
      )}
      <span className="cut">{label}</span>
    </span>
  );
}
