import type { ReactNode } from "react";
import type { FindingOut, RehearsalOut } from "../api/schema";
import { count } from "../lib/text";
import "./findings.css";

const KINDS: Record<FindingOut["kind"], { label: string; tone: string }> = {
  gone: { label: "Deleted", tone: "bad" },
  removed: { label: "Removed", tone: "bad" },
  never: { label: "Ends", tone: "bad" },
  moved: { label: "Moved", tone: "warn" },
  new: { label: "New", tone: "good" },
  added: { label: "Added", tone: "good" },
  crowd: { label: "Spike", tone: "warn" },
  clocks: { label: "DST", tone: "warn" },
  overlap: { label: "Overlap", tone: "warn" },
};

/** Shows a rehearsal as `tocsin rehearse` does: the number of runs per year and the findings. */
export function Findings({
  rehearsal: { fires, findings },
  renderActions,
}: {
  rehearsal: RehearsalOut;
  renderActions?: (finding: FindingOut) => ReactNode;
}) {
  const difference = fires.after - fires.before;
  const changes = findings.filter((finding) => finding.by_change);
  const unrelated = findings.filter((finding) => !finding.by_change);
  const list = (items: readonly FindingOut[]) => (
    <ul>
      {items.map((finding) => (
        <li key={finding.kind + finding.text}>
          <span className={`tone-${KINDS[finding.kind].tone}`}>{KINDS[finding.kind].label}</span>
          <span>
            {finding.text} {renderActions?.(finding)}
          </span>
        </li>
      ))}
    </ul>
  );
  return (
    <div className="findings">
      <strong>
        {count(fires.after, "run")} per year
        {difference !== 0 &&
          fires.before > 0 &&
          `, ${Math.abs(difference).toLocaleString("en")} ${difference > 0 ? "more" : "fewer"} than before`}
      </strong>
      {changes.length > 0 && list(changes)}
      {changes.length > 0 && unrelated.length > 0 && (
        <span className="dim">Unrelated to this change:</span>
      )}
      {unrelated.length > 0 && list(unrelated)}
      {findings.length === 0 && <span className="dim">No schedule changes or load spikes.</span>}
    </div>
  );
}
