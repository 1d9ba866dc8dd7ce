import {
  IconCheck,
  IconCircleDashed,
  IconClockExclamation,
  IconFlag,
  IconPlayerPause,
  IconQuestionMark,
  IconX,
} from "@tabler/icons-react";
import { healthDisplay } from "../monitors/labels";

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

/** The health of a job or monitor, as a coloured icon and a label. */
export function HealthBadge({ health }: { health: string }) {
  const { label, tone } = healthDisplay(health);
  return (
    <span className={`state tone-${tone}`} data-health={health}>
      <HealthIcon health={health} />
      {label}
    </span>
  );
}
