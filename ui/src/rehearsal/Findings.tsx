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

/** What `tocsin rehearse` prints: how many fires a year has, and what becomes of them. */
export function Findings({
  rehearsal: { fires, findings },
  beside,
}: {
  rehearsal: RehearsalOut;
  beside?: (finding: FindingOut) => ReactNode;
}) {
  const more = fires.after - fires.before;
  const changes = findings.filter((one) => one.by_change);
  const anyway = findings.filter((one) => !one.by_change);
  const list = (some: readonly FindingOut[]) => (
    <ul>
      {some.map((one) => (
        <li key={one.kind + one.text}>
          <span className={`tone-${KINDS[one.kind].tone}`}>{KINDS[one.kind].label}</span>
          <span>
            {one.text} {beside?.(one)}
          </span>
        </li>
      ))}
    </ul>
  );
  return (
    <div className="findings">
      <strong>
        {count(fires.after, "run")} per year
        {more !== 0 &&
          fires.before > 0 &&
          `, ${Math.abs(more).toLocaleString("en")} ${more > 0 ? "more" : "fewer"} than before`}
      </strong>
      {changes.length > 0 && list(changes)}
      {changes.length > 0 && anyway.length > 0 && (
        <span className="dim">Unrelated to this change:</span>
      )}
      {anyway.length > 0 && list(anyway)}
      {findings.length === 0 && <span className="dim">No schedule changes or load spikes.</span>}
    </div>
  );
}
