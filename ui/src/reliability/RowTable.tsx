import { Link, useSearchParams } from "react-router";
import type { ReliabilityRow } from "../api/schema";
import { useSession } from "../api/session";
import { ScrollX } from "../components/ScrollX";
import { hrefOf } from "../lib/namespace";
import { formatChange, formatMetric, METRICS, type Metric, rowName } from "./format";
import { HistoryStrip } from "./HistoryStrip";

/** A table of reliability figures. Columns without any value are hidden. */
export function RowTable({
  label,
  rows,
  metrics,
  historyFrom,
}: {
  label: string;
  rows: readonly ReliabilityRow[];
  metrics: readonly Metric[];
  /** The first day of the rows' history strips, if they are to be shown. */
  historyFrom?: string | undefined;
}) {
  const shown = metrics.filter((metric) =>
    rows.some((row) => (row.current?.[metric] ?? null) !== null),
  );
  return (
    <ScrollX label={label}>
      <table className="table stacked reliability-table">
        <thead>
          <tr>
            <th>Name</th>
            {historyFrom && <th>History</th>}
            {shown.map((metric) => (
              <th key={metric} className="right">
                {METRICS[metric]}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={row.id ?? `${row.namespace}/${row.name}`}>
              <td className="row-name">
                <Name row={row} />
              </td>
              {historyFrom && (
                <td className="row-history">
                  <HistoryStrip history={row.history ?? []} from={historyFrom} />
                </td>
              )}
              {shown.map((metric) => {
                const change = formatChange(metric, row.current?.[metric], row.previous?.[metric]);
                const value = row.current?.[metric] ?? null;
                return (
                  <td
                    key={metric}
                    className="right nowrap"
                    data-label={value === null ? undefined : METRICS[metric]}
                  >
                    {formatMetric(metric, value)}
                    {change && <small className={`tone-${change.tone}`}> {change.text}</small>}
                  </td>
                );
              })}
            </tr>
          ))}
        </tbody>
      </table>
    </ScrollX>
  );
}

/** A row's name, linked to that row's own reliability page if it has one. */
function Name({ row }: { row: ReliabilityRow }) {
  const [params] = useSearchParams();
  const { namespace } = useSession();
  const next = new URLSearchParams(params);
  next.delete("by");
  if (row.kind === "tag") {
    next.delete("tag", row.name);
    next.append("tag", row.name);
  } else {
    for (const name of ["all", "job", "monitor"]) next.delete(name);
    if (row.kind !== "namespace") next.set(row.kind, row.name);
  }
  const home = row.kind === "namespace" ? row.name : (row.namespace ?? namespace);
  const path = `/reliability?${next}`;
  const name = rowName(row);
  const note = [params.has("all") && row.namespace, row.deleted && "deleted"].filter(Boolean);
  return (
    <>
      {row.deleted || row.kind === "one_off" || !row.name ? (
        name
      ) : home === namespace ? (
        <Link className="name" to={path}>
          {name}
        </Link>
      ) : (
        <a className="name" href={hrefOf(path, home)}>
          {name}
        </a>
      )}
      {note.length > 0 && <span className="dim"> {note.join(", ")}</span>}
    </>
  );
}
