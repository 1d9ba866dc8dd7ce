import { Button } from "@mantine/core";
import { type ReactNode, useState } from "react";
import { abbreviateList } from "../alerts/scope";
import type { AuditEntryOut } from "../api/schema";
import { ClockTime } from "../components/Time";
import { actionLabel, detailLines, subjectLabel } from "../lib/audit";
import { count } from "../lib/text";

/** Longer details are collapsed, because a batch can name a thousand jobs. */
const MAX_LINES = 3;
const MAX_CHARACTERS = 220;
const EXPAND_STEP = 100;

/** One entry, or a row for a group of similar entries that expands to show them. */
export function AuditRows({ entries }: { entries: readonly AuditEntryOut[] }) {
  const [shown, setShown] = useState(0);
  const [newest] = entries;
  if (!newest) return null;
  if (entries.length === 1) return <EntryRow entry={newest} />;
  const names = [...new Set(entries.map(({ subject }) => subject.name).filter(Boolean))];
  const hidden = entries.length - shown;
  return (
    <>
      <tr data-group={entries.length}>
        <Cells
          entry={newest}
          subject={
            <>
              <span className="dim">{subjectLabel(newest.subject.type)}</span>{" "}
              {abbreviateList(names)}
            </>
          }
        />
        <td className="audit-rest">
          <Button
            variant="default"
            size="compact-xs"
            aria-expanded={shown > 0}
            onClick={() => setShown(shown > 0 ? 0 : EXPAND_STEP)}
          >
            {shown > 0 ? "Hide" : "Show"} {count(entries.length, "entry", "entries")}
          </Button>
        </td>
      </tr>
      {entries.slice(0, shown).map((entry) => (
        <EntryRow key={entry.id} entry={entry} grouped />
      ))}
      {shown > 0 && hidden > 0 && (
        <tr className="audit-grouped">
          <td colSpan={6}>
            <Button
              variant="default"
              size="compact-xs"
              onClick={() => setShown(shown + EXPAND_STEP)}
            >
              Show {Math.min(hidden, EXPAND_STEP)} more
            </Button>
          </td>
        </tr>
      )}
    </>
  );
}

function EntryRow({ entry, grouped = false }: { entry: AuditEntryOut; grouped?: boolean }) {
  const { type, name, id } = entry.subject;
  return (
    <tr className={grouped ? "audit-grouped" : undefined}>
      <Cells
        entry={entry}
        subject={
          <span title={id ?? undefined}>
            <span className="dim">{subjectLabel(type)}</span> {name}
          </span>
        }
      />
      <td className="dim audit-rest">
        <Details lines={detailLines(entry)} />
      </td>
    </tr>
  );
}

function Cells({ entry, subject }: { entry: AuditEntryOut; subject: ReactNode }) {
  return (
    <>
      <td data-label="Time" className="nowrap">
        <ClockTime at={entry.at} />
      </td>
      <td data-label="Namespace" className="audit-name">
        {entry.namespace === "*" ? <span className="dim">all</span> : entry.namespace}
      </td>
      <td data-label="Actor" className="audit-name" title={entry.actor.type}>
        {/* A key can have any name, also a person's address. */}
        {entry.actor.type === "key" && <span className="dim">key </span>}
        {entry.actor.name} <span className="dim nowrap">{entry.address}</span>
      </td>
      <td data-label="Action" className="nowrap" data-tip={entry.action}>
        {actionLabel(entry.action)}
      </td>
      <td className="audit-on">{subject}</td>
    </>
  );
}

function Details({ lines }: { lines: readonly string[] }) {
  const text = lines.join("\n");
  if (lines.length <= MAX_LINES && text.length <= MAX_CHARACTERS) return text;
  return (
    <details>
      <summary>{lines.slice(0, MAX_LINES).join("\n").slice(0, MAX_CHARACTERS)}…</summary>
      {text}
    </details>
  );
}
