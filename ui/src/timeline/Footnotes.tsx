import type { TimelineOut } from "../api/schema";
import { useZone } from "../lib/prefs";
import { exactTime } from "../lib/time";
import type { View } from "../lib/timeline";

export function Footnotes({
  data,
  view,
  now,
}: {
  data: TimelineOut | undefined;
  view: View;
  now: number;
}) {
  const zone = useZone();
  const countedUntil = data ? Date.parse(data.complete_until) : view.until;
  const countedSince = data ? Date.parse(data.complete_since) : view.since;
  return (
    <div className="panel-head" style={{ borderTop: "1px solid var(--line)", flexWrap: "wrap" }}>
      <span className="legend">
        <span>
          <i className="i-good" /> succeeded
        </span>
        <span>
          <i className="i-bad" style={{ height: 13 }} /> failed
        </span>
        <span>
          <i className="i-warn" /> skipped
        </span>
        <span>
          <i className="i-quiet" /> cancelled or unknown
        </span>
        <span>
          <i className="i-bad" style={{ width: 22, opacity: 0.25 }} /> down
        </span>
        <span>
          <i style={{ border: "1px solid var(--quiet)", borderRadius: "50%" }} /> upcoming
        </span>
        <span>
          <i className="i-good" style={{ width: 22 }} /> many
        </span>
      </span>
      <span className="aside">
        {[
          countedSince > view.since && countedSince < now
            ? `Past runs are counted from ${exactTime(countedSince, zone)}.`
            : "",
          countedUntil < view.until && countedUntil > now
            ? `Upcoming runs are counted until ${exactTime(countedUntil, zone)}.`
            : "",
          "Drag across the top chart to zoom.",
        ]
          .filter(Boolean)
          .join(" ")}
      </span>
    </div>
  );
}
