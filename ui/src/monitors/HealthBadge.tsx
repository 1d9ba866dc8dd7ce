import {
  IconCheck,
  IconCircleDashed,
  IconClockExclamation,
  IconPlayerPause,
  IconQuestionMark,
  IconX,
} from "@tabler/icons-react";
import { healthDisplay } from "./labels";

// Each has a shape of its own: colour is never the only sign.
const ICONS: Record<string, typeof IconX> = {
  new: IconCircleDashed,
  up: IconCheck,
  late: IconClockExclamation,
  down: IconX,
  unknown: IconQuestionMark,
  paused: IconPlayerPause,
};

export function HealthIcon({ health, size = 14 }: { health: string; size?: number }) {
  const Icon = ICONS[health] ?? IconQuestionMark;
  return <Icon size={size} stroke={2.25} aria-hidden="true" />;
}

/** How a monitor is: a shape, a colour and a word. */
export function HealthBadge({ health }: { health: string }) {
  const { label, tone } = healthDisplay(health);
  return (
    <span className={`state tone-${tone}`} data-health={health}>
      <HealthIcon health={health} />
      {label}
    </span>
  );
}
