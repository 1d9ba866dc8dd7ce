import { IconBellOff, IconPlayerPause, IconPlugConnectedX } from "@tabler/icons-react";
import type { ReactNode } from "react";
import type { BandOut } from "../api/schema";
import { describeBand } from "../lib/bands";
import { serverTime } from "../lib/clock";
import { useZone } from "../lib/prefs";
import { useTicking } from "./Time";

const iconProps = { size: 12, stroke: 2, "aria-hidden": true } as const;

export const BAND_ICONS: Record<string, ReactNode> = {
  outage: <IconPlugConnectedX {...iconProps} />,
  pause: <IconPlayerPause {...iconProps} />,
  silence: <IconBellOff {...iconProps} />,
};

/** An outage, pause or silence, with its icon and time range. */
function BandLabel({ band }: { band: BandOut }) {
  const zone = useZone();
  const description = useTicking(() => describeBand(band, zone, serverTime.now()));
  return (
    <span className="band" data-band={band.kind}>
      {BAND_ICONS[band.kind]}
      <span className="cut">{description}</span>
    </span>
  );
}

const ORDER = Object.keys(BAND_ICONS);

/** The bands that began between the same two executions: outages, then pauses, then silences. */
export function Bands({ bands }: { bands: readonly BandOut[] }) {
  const sorted = bands.toSorted((a, b) => ORDER.indexOf(a.kind) - ORDER.indexOf(b.kind));
  return sorted.map((band) => (
    <BandLabel key={`${band.kind}${band.since}${band.job_id}${band.name}`} band={band} />
  ));
}

/** Shown above the list: the bands that began after the newest execution. */
export function BandsAbove({ bands }: { bands: readonly BandOut[] }) {
  if (bands.length === 0) return null;
  return (
    <div className="bands-above">
      <Bands bands={bands} />
    </div>
  );
}

/** Shown below the list: the bands that began before the oldest execution. */
export function BandsBelow({ bands }: { bands: readonly BandOut[] }) {
  if (bands.length === 0) return null;
  return (
    <div className="bands-above below">
      <Bands bands={bands} />
    </div>
  );
}
