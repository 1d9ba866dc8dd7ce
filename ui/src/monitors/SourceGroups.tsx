import {
  IconCheck,
  IconCircleDashed,
  IconMinus,
  IconQuestionMark,
  IconX,
} from "@tabler/icons-react";
import type { ReactNode } from "react";
import type { HealthCountOut, SourceOut } from "../api/schema";
import { HealthIcon } from "../components/HealthBadge";
import { RelTime } from "../components/Time";
import { HEALTHS, healthTone } from "./labels";

/** The group of the monitors without a source. No source can have this name. */
export const NO_SOURCE = "-";

const STATUSES = {
  new: { label: "Starting", tone: "busy", Icon: IconCircleDashed },
  online: { label: "Online", tone: "good", Icon: IconCheck },
  silent: { label: "Not reporting", tone: "warn", Icon: IconQuestionMark },
  offline: { label: "Offline", tone: "bad", Icon: IconX },
  retired: { label: "Retired", tone: "quiet", Icon: IconMinus },
};

/** Counts a group's monitors by health. A key that is limited to tags has no `total`. */
export function countsOfGroup(
  group: string,
  sources: readonly SourceOut[],
  total: HealthCountOut | undefined,
): HealthCountOut | undefined {
  if (!group) return total;
  if (group !== NO_SOURCE) return sources.find((source) => source.name === group)?.health;
  if (!total) return undefined;
  const rest = { ...total };
  for (const health of HEALTHS) {
    const taken = sources.reduce((sum, source) => sum + source.health[health], 0);
    rest[health] = Math.max(0, total[health] - taken);
  }
  return rest;
}

/** The monitors by source, most trouble first. Selecting a group lists only its monitors. */
export function SourceGroups({
  sources,
  total,
  selected,
  onSelect,
}: {
  sources: readonly SourceOut[];
  total: HealthCountOut | undefined;
  selected: string;
  onSelect: (group: string | null) => void;
}) {
  if (sources.length === 0) return null;
  const byUrgency = [...sources].sort((first, second) => second.urgency - first.urgency);
  const group = (name: string, label: string, details?: ReactNode) => {
    const counts = countsOfGroup(name, sources, total);
    return (
      <button
        type="button"
        aria-pressed={name === selected}
        onClick={() => onSelect(name === selected ? null : name)}
      >
        <strong className="cut">{label}</strong>
        <span className="source-details">{details}</span>
        <span className="source-counts">
          {HEALTHS.filter((health) => counts?.[health]).map((health) => (
            <span key={health} className={`state tone-${healthTone(health)}`}>
              <HealthIcon health={health} />
              {counts?.[health].toLocaleString("en")} {health}
            </span>
          ))}
        </span>
      </button>
    );
  };
  return (
    <ul className="panel source-groups" aria-label="Sources">
      {byUrgency.map((source) => (
        <li key={source.name}>
          {group(source.name, source.name, <SourceStatus source={source} />)}
          {source.name === selected && <SourceNotes source={source} />}
        </li>
      ))}
      <li>{group(NO_SOURCE, "No source")}</li>
    </ul>
  );
}

function SourceStatus({ source }: { source: SourceOut }) {
  const { label, tone, Icon } = STATUSES[source.status];
  return (
    <>
      <span className={`state tone-${tone}`}>
        <Icon size={14} stroke={2.25} aria-hidden="true" />
        {label}
      </span>
      <span className="dim">
        {source.kind}, seen <RelTime at={source.last_seen_at} />
      </span>
      {source.error && <span className="tone-warn">Has an error</span>}
      {source.warnings.length > 0 && <span className="tone-warn">Has warnings</span>}
      {source.status !== "new" && source.status !== "retired" && source.entries === 0 && (
        <span className="tone-warn">No entries</span>
      )}
    </>
  );
}

function SourceNotes({ source }: { source: SourceOut }) {
  const notes = new Set(source.warnings.map(({ key, message }) => `${key}: ${message}`));
  if (source.error) notes.add(source.error);
  if (source.status === "silent" || source.status === "offline") {
    notes.add("Missed runs are not detected until the source returns. Failures still alert.");
  }
  return [...notes].map((note) => (
    <p key={note} className="small dim">
      {note}
    </p>
  ));
}
