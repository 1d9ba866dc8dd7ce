import { IconPlus } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { useMemo } from "react";
import { useChunks } from "../api/chunks";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { Guarded } from "../components/Guarded";
import { LinkButton } from "../components/LinkButton";
import { useSelection } from "../components/selection";
import { count } from "../lib/text";
import { useTitle } from "../lib/useTitle";
import { useUrlState } from "../lib/useUrlState";
import { FirstMonitor } from "../monitors/FirstMonitor";
import { isFiltered, parseFilter, toQuery } from "../monitors/filter";
import { MonitorBulkBar } from "../monitors/MonitorBulkBar";
import { MonitorRows } from "../monitors/MonitorRows";
import { MonitorToolbar } from "../monitors/MonitorToolbar";
import "../monitors/monitors.css";
import { monitorChunks, monitorCountQuery, sourcesQuery } from "../monitors/queries";
import { countsOfGroup, SourceGroups } from "../monitors/SourceGroups";

/** The monitor list, with filters and bulk actions. */
export default function Monitors() {
  useTitle("Monitors");
  const [params, change] = useUrlState();
  const filter = useMemo(() => parseFilter(params), [params]);
  const { refusal } = useSession();
  const filtered = isFiltered(filter);
  const list = useChunks(monitorChunks(toQuery(filter)));
  const selection = useSelection(list);
  const counts = useQuery(monitorCountQuery());
  const sources = useQuery(sourcesQuery()).data?.items ?? [];
  const all =
    counts.data &&
    Object.values(counts.data).reduce((sum: number, value: number) => sum + value, 0);
  const none = !list.pending && !list.stale && !list.error && list.count === 0;
  return (
    <>
      <div className="page-head">
        <h1>Monitors</h1>
        <span className="dim" style={{ alignSelf: "center" }} role="status">
          {all === undefined ? "" : `${filtered ? "Filtered from " : ""}${count(all, "monitor")}`}
        </span>
        <div className="actions">
          <LinkButton variant="default" to="/start/import?from=host">
            Import
          </LinkButton>
          <Guarded reason={refusal("define")}>
            {(disabled) => (
              <LinkButton
                to="/monitors/new"
                leftSection={<IconPlus size={15} aria-hidden="true" />}
                disabled={disabled}
              >
                New monitor
              </LinkButton>
            )}
          </Guarded>
        </div>
      </div>
      <SourceGroups
        sources={sources}
        total={counts.data}
        selected={filter.source}
        onSelect={(source) => change({ source })}
      />
      {none && !filtered ? (
        <FirstMonitor />
      ) : (
        <>
          <MonitorToolbar
            filter={filter}
            counts={countsOfGroup(filter.source, sources, counts.data)}
            change={change}
          />
          {list.error && list.count === 0 ? (
            <ErrorNote error={list.error} retry={list.retry} />
          ) : (
            <MonitorRows
              list={list}
              selection={selection}
              onTag={(tag) => change({ tag: [...new Set([...filter.tags, tag])] })}
            />
          )}
        </>
      )}
      <MonitorBulkBar selection={selection} />
    </>
  );
}
