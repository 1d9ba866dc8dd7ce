import { Button } from "@mantine/core";
import { useInfiniteQuery } from "@tanstack/react-query";
import { type AuditOut, auditQuery } from "../api/audit";
import { ErrorNote } from "../components/ErrorNote";
import { SkeletonLines } from "../components/Panel";
import { ScrollX } from "../components/ScrollX";
import { ClockTime } from "../components/Time";
import { actionLabel, changeLines, subjectLabel } from "../lib/audit";
import { useTitle } from "../lib/useTitle";

export default function Audit() {
  useTitle("Audit log");
  const audit = useInfiniteQuery(auditQuery());
  const items = audit.data?.pages.flatMap((page) => page.items) ?? [];
  return (
    <>
      <div className="page-head">
        <h1>Audit log</h1>
      </div>
      {audit.error ? (
        <ErrorNote error={audit.error} retry={() => void audit.refetch()} />
      ) : (
        <ScrollX panel label="Audit log">
          {!audit.data ? (
            <SkeletonLines />
          ) : items.length === 0 ? (
            <div className="blank">No audit entries yet.</div>
          ) : (
            <table className="table stacked">
              <thead>
                <tr>
                  <th>Time</th>
                  <th>Actor</th>
                  <th>Action</th>
                  <th>Resource</th>
                  <th>Source</th>
                  <th>Details</th>
                </tr>
              </thead>
              <tbody>
                {items.map((entry, index) => (
                  <tr key={entry.id ?? index}>
                    <td className="nowrap">{entry.at && <ClockTime at={entry.at} />}</td>
                    <td data-label="Actor" className="nowrap" title={entry.actor.type}>
                      {entry.actor.name}
                    </td>
                    <td data-label="Action" className="nowrap" data-tip={entry.action}>
                      {actionLabel(entry.action)}
                    </td>
                    <td
                      data-label="Resource"
                      className="audit-on"
                      title={entry.subject.id ?? undefined}
                    >
                      <span className="dim">{subjectLabel(entry.subject.type)}</span>{" "}
                      {entry.subject.name}
                    </td>
                    <td data-label="Source" className="dim nowrap">
                      {entry.address ?? "–"}
                    </td>
                    <td className="dim audit-rest">
                      <Details lines={linesOf(entry)} />
                    </td>
                  </tr>
                ))}
              </tbody>
            </table>
          )}
          {audit.hasNextPage && (
            <div className="blank">
              <Button
                variant="default"
                loading={audit.isFetchingNextPage}
                onClick={() => void audit.fetchNextPage()}
              >
                Load more
              </Button>
            </div>
          )}
        </ScrollX>
      )}
    </>
  );
}

/** Longer details are collapsed, because a batch can name a thousand jobs. */
const MAX_LINES = 3;
const MAX_CHARACTERS = 220;

function Details({ lines }: { lines: readonly string[] }) {
  const text = lines.join("\n");
  if (lines.length <= MAX_LINES && text.length <= MAX_CHARACTERS) return text;
  const start = lines.slice(0, MAX_LINES).join("\n").slice(0, MAX_CHARACTERS);
  return (
    <details>
      <summary>{start}…</summary>
      {text}
    </details>
  );
}

const KNOWN_FIELDS = new Set([
  "id",
  "at",
  "actor",
  "action",
  "subject",
  "address",
  "namespace",
  "before",
  "after",
]);

/** The changes of an entry, followed by any fields that this UI does not know. */
function linesOf(entry: AuditOut): string[] {
  const more = Object.fromEntries(
    Object.entries(entry).filter(([name]) => !KNOWN_FIELDS.has(name)),
  );
  const elsewhere =
    entry.namespace === "default" || entry.namespace === "*"
      ? []
      : [`namespace: ${entry.namespace}`];
  return [...elsewhere, ...changeLines(entry.before, entry.after), ...changeLines(null, more)];
}
