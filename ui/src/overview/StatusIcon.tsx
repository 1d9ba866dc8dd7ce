import { IconAlertTriangle, IconBell, IconCheck, IconMinus } from "@tabler/icons-react";
import type { Tone } from "../lib/labels";

const ICONS: Partial<Record<Tone, typeof IconCheck>> = {
  good: IconCheck,
  bad: IconBell,
  warn: IconAlertTriangle,
};

/** The icon of a headline, so that its tone does not depend on colour alone. */
export function StatusIcon({ tone, size }: { tone: Tone; size: number }) {
  const Icon = ICONS[tone] ?? IconMinus;
  return <Icon size={size} stroke={2.25} aria-hidden="true" />;
}
