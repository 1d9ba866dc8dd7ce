import { Button, Menu } from "@mantine/core";
import { IconDownload } from "@tabler/icons-react";
import { useInfiniteQuery, useMutation, useQueryClient } from "@tanstack/react-query";
import { useEffect, useMemo, useState } from "react";
import { AUDIT_FORMATS, auditQuery, exportAudit } from "../api/audit";
import { canRefetch, requestCount, SEARCH_REQUESTS } from "../api/pages";
import { AuditRows } from "../audit/AuditRows";
import { AuditToolbar, useAuditFilter } from "../audit/AuditToolbar";
import { ErrorNote } from "../components/ErrorNote";
import { LoadMore, UpdatesPaused } from "../components/LoadMore";
import { SkeletonLines } from "../components/Panel";
import { ScrollX } from "../components/ScrollX";
import { groupEntries } from "../lib/audit";
import { download } from "../lib/download";
import { useTitle } from "../lib/useTitle";

/** If grouping leaves fewer new rows than this, further pages are loaded, up to a limit. */
const MIN_ROWS = 20;
/** Without a click, no further page is loaded after this many requests. */
const AUTOMATIC_REQUESTS = 5;

export default function Audit() {
  useTitle("Audit log");
  const client = useQueryClient();
  const filter = useAuditFilter();
  const audit = useInfiniteQuery(auditQuery(filter));
  const entries = useMemo(
    () => audit.data?.pages.flatMap((page) => page.items) ?? [],
    [audit.data],
  );
  const groups = useMemo(() => groupEntries(entries), [entries]);
  const requests = requestCount(audit.data);
  const stopped = audit.data?.pages.at(-1)?.stopped ?? false;

  const filterKey = JSON.stringify(filter);
  const [lastClick, setLastClick] = useState<{
    filterKey: string;
    rows: number;
    requests: number;
  }>();
  if (lastClick && (lastClick.filterKey !== filterKey || !audit.isFetched)) setLastClick(undefined);
  const wantsMore = lastClick
    ? groups.length < lastClick.rows + MIN_ROWS && requests < lastClick.requests + SEARCH_REQUESTS
    : groups.length < MIN_ROWS && requests < AUTOMATIC_REQUESTS && !stopped;
  const canLoad = audit.hasNextPage && !audit.isFetching && !audit.error;
  const { fetchNextPage } = audit;
  // biome-ignore lint/correctness/useExhaustiveDependencies: runs again after each page
  useEffect(() => {
    if (wantsMore && canLoad) void fetchNextPage();
  }, [wantsMore, canLoad, requests]);
  const restart = () => {
    setLastClick(undefined);
    void client.resetQueries({ queryKey: auditQuery(filter).queryKey, exact: true });
  };

  const save = useMutation({
    mutationFn: async (format: keyof typeof AUDIT_FORMATS) =>
      download(`audit-${filter.namespace ?? "all"}.${format}`, await exportAudit(filter, format)),
  });
  return (
    <>
      <div className="page-head">
        <div>
          <h1>Audit log</h1>
          <div className="dim">Who changed what in {filter.namespace ?? "all namespaces"}.</div>
        </div>
        <div className="actions">
          <Menu position="bottom-end">
            <Menu.Target>
              <Button
                variant="default"
                disabled={!audit.data}
                loading={save.isPending}
                leftSection={<IconDownload size={15} aria-hidden="true" />}
              >
                Export
              </Button>
            </Menu.Target>
            <Menu.Dropdown>
              {(["csv", "jsonl"] as const).map((format) => (
                <Menu.Item key={format} onClick={() => save.mutate(format)}>
                  {AUDIT_FORMATS[format].label}
                </Menu.Item>
              ))}
            </Menu.Dropdown>
          </Menu>
        </div>
      </div>
      <AuditToolbar entries={entries} />
      <div className="grid">
        {save.error && <ErrorNote error={save.error} />}
        {audit.error ? (
          <ErrorNote
            error={audit.error}
            retry={() =>
              void (audit.isFetchNextPageError ? audit.fetchNextPage() : audit.refetch())
            }
          />
        ) : (
          <ScrollX panel label="Audit log">
            {!canRefetch(audit.data) && <UpdatesPaused restart={restart} />}
            {!audit.data || (audit.isPlaceholderData && entries.length === 0) ? (
              <SkeletonLines />
            ) : entries.length === 0 ? (
              !stopped && (
                <div className="blank">
                  {Object.keys(filter.params).length > 0
                    ? "No entries match. Names must match exactly."
                    : "No audit entries yet."}
                </div>
              )
            ) : (
              <table className="table stacked" aria-busy={audit.isPlaceholderData || undefined}>
                <thead>
                  <tr>
                    <th>Time</th>
                    <th>Namespace</th>
                    <th>Actor</th>
                    <th>Action</th>
                    <th>Resource</th>
                    <th>Details</th>
                  </tr>
                </thead>
                <tbody>
                  {groups.map((group) => (
                    <AuditRows key={group[0]?.id} entries={group} />
                  ))}
                </tbody>
              </table>
            )}
            {audit.hasNextPage && (
              <LoadMore
                noun="entries"
                stopped={stopped}
                empty={entries.length === 0}
                loading={audit.isFetchingNextPage}
                onClick={() => setLastClick({ filterKey, rows: groups.length, requests })}
              />
            )}
          </ScrollX>
        )}
      </div>
    </>
  );
}
