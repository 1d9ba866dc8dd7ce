import { type UseQueryResult, useQueries, useQuery } from "@tanstack/react-query";
import { useChunks } from "../api/chunks";
import type { MonitorOut, RecentResultsOut } from "../api/schema";
import { BulkBar } from "../bulk/BulkBar";
import { useSelection } from "../bulk/selection";
import { LinkButton } from "../components/LinkButton";
import { RelTime } from "../components/Time";
import { monitorPath } from "../lib/paths";
import { useUrlState } from "../lib/useUrlState";
import { type ListKind, readQuery, usedFilters } from "../lists/kind";
import { ListHead } from "../lists/ListHead";
import type { RowContent } from "../lists/ListRow";
import { ListTable } from "../lists/ListTable";
import { ListToolbar } from "../lists/ListToolbar";
import type { Recent } from "../lists/useRecent";
import { FirstMonitor } from "../monitors/FirstMonitor";
import { describeHealth, HEALTHS, MISSES_UNNOTICED } from "../monitors/labels";
import "../monitors/monitors.css";
import {
  type MonitorQuery,
  monitorChunks,
  monitorCountQuery,
  recentResultsQuery,
  sourcesQuery,
} from "../monitors/queries";
import { countsOfGroup, NO_SOURCE, SourceGroups } from "../monitors/SourceGroups";

const MONITOR_LIST: ListKind = {
  noun: "monitor",
  title: "Monitors",
  searches: "Name or description",
  healths: HEALTHS,
  sorts: { health: "Unhealthy first", name: "Name (A-Z)" },
  filters: [],
};

/** The monitor list, with filters and bulk actions. */
export default function Monitors() {
  const [params, change] = useUrlState();
  const common = readQuery(params, MONITOR_LIST);
  const source = params.get("source") ?? "";
  const query = source ? { ...common, source } : common;
  const filtered = usedFilters(query).length > 0;
  const chunks = monitorChunks(limitToSource(common as MonitorQuery, source));
  const list = useChunks(chunks);
  const selection = useSelection(list, chunks);
  const counts = useQuery(monitorCountQuery()).data;
  const sources = useQuery(sourcesQuery()).data?.items ?? [];
  const empty = !list.pending && !list.stale && !list.error && list.count === 0;
  return (
    <>
      <ListHead kind={MONITOR_LIST} sort={query.sort} counts={counts} filtered={filtered}>
        <LinkButton variant="default" to="/start/import?from=host">
          Import
        </LinkButton>
      </ListHead>
      <SourceGroups
        sources={sources}
        total={counts}
        selected={source}
        onSelect={(group) => change({ source: group })}
      />
      {empty && !filtered ? (
        <FirstMonitor />
      ) : (
        <>
          <ListToolbar
            kind={MONITOR_LIST}
            query={query}
            counts={countsOfGroup(source, sources, counts)}
          />
          <ListTable
            kind={MONITOR_LIST}
            {...{ query, list, selection, describe, useRecentBlocks }}
          />
        </>
      )}
      <BulkBar kind="monitor" selection={selection} />
    </>
  );
}

function limitToSource(query: MonitorQuery, source: string): MonitorQuery {
  if (source === NO_SOURCE) return { ...query, has_source: false };
  return source ? { ...query, tag: [`source:${source}`, ...(query.tag ?? [])] } : query;
}

function describe(monitor: MonitorOut): RowContent {
  const { health, name, title, runs, condition } = monitor;
  return {
    title: title || name,
    path: monitorPath(monitor),
    health,
    condition,
    cause: (zone, now) =>
      health === "up" && !monitor.failures_in_a_row ? "" : describeHealth(monitor, zone, now),
    error: condition?.error,
    note: runs[0] ? (
      <span className="tone-busy">
        Running, started <RelTime at={runs[0].started_at} />
      </span>
    ) : (
      monitor.description || (title ? name : "")
    ),
    caveat: monitor.schedule ? undefined : MISSES_UNNOTICED,
    nextAt: monitor.due_at,
    schedule: monitor.schedule?.description ?? "No schedule",
    timezone: monitor.schedule?.timezone,
  };
}

function useRecentBlocks(blocks: string[][]): Recent[] {
  return useQueries({ queries: blocks.map(recentResultsQuery), combine });
}

function combine(blocks: UseQueryResult<RecentResultsOut>[]): Recent[] {
  return blocks
    .flatMap((block) => block.data?.items ?? [])
    .map(({ monitor_id, last_success_at, results }) => ({
      id: monitor_id,
      lastSuccessAt: last_success_at,
      results: results.map(({ status, at, duration_ms }) => ({
        state: status === "ended" ? "Result unknown" : status,
        fire_time: at,
        duration_ms,
        path: monitorPath({ id: monitor_id }),
      })),
    }));
}
