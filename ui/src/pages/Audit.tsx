import { Button, Menu } from "@mantine/core";
import { IconDownload } from "@tabler/icons-react";
import { useInfiniteQuery, useMutation } from "@tanstack/react-query";
import { useEffect, useMemo, useState } from "react";
import { AUDIT_FORMATS, auditQuery, exportAudit } from "../api/audit";
import { AuditRows } from "../audit/AuditRows";
import { AuditToolbar, useAuditFilter } from "../audit/AuditToolbar";
import { ErrorNote } from "../components/ErrorNote";
import { SkeletonLines } from "../components/Panel";
import { ScrollX } from "../components/ScrollX";
import { groupEntries } from "../lib/audit";
import { download } from "../lib/download";
import { useTitle } from "../lib/useTitle";

/** If grouping leaves fewer new rows than this, further pages are loaded, up to a limit. */
const MIN_ROWS = 20;
const MAX_PAGES_AT_ONCE = 25;
const NOTHING_LOADED = { rows: 0, pages: 0 };

export default function Audit() {
  useTitle("Audit log");
  const filter = useAuditFilter();
  const audit = useInfiniteQuery(auditQuery(filter));
  const entries = useMemo(
    () => audit.data?.pages.flatMap((page) => page.items) ?? [],
    [audit.data],
  );
  const groups = useMemo(() => groupEntries(entries), [entries]);
  const pages = audit.data?.pages.length ?? 0;

  const filterKey = JSON.stringify(filter);
  const [lastClick, setLastClick] = useState({ filterKey, ...NOTHING_LOADED });
  const before = lastClick.filterKey === filterKey ? lastClick : NOTHING_LOADED;
  const wantsMore =
    groups.length < before.rows + MIN_ROWS && pages < before.pages + MAX_PAGES_AT_ONCE;
  const canLoad = audit.hasNextPage && !audit.isFetching && !audit.error;
  const { fetchNextPage } = audit;
  // biome-ignore lint/correctness/useExhaustiveDependencies: runs again after each page
  useEffect(() => {
    if (wantsMore && canLoad) void fetchNextPage();
  }, [wantsMore, canLoad, pages]);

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
          <ErrorNote error={audit.error} retry={() => void audit.refetch()} />
        ) : (
          <ScrollX panel label="Audit log">
            {!audit.data ? (
              <SkeletonLines />
            ) : entries.length === 0 ? (
              <div className="blank">
                {Object.keys(filter.params).length > 0
                  ? "No entries match. Names must match exactly."
                  : "No audit entries yet."}
              </div>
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
              <div className="blank">
                <Button
                  variant="default"
                  loading={audit.isFetchingNextPage}
                  onClick={() => setLastClick({ filterKey, rows: groups.length, pages })}
                >
                  Load more
                </Button>
              </div>
            )}
          </ScrollX>
        )}
      </div>
    </>
  );
}
