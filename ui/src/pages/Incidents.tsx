import { Button } from "@mantine/core";
import { IconSearch } from "@tabler/icons-react";
import {
  type InfiniteData,
  type UseInfiniteQueryResult,
  useInfiniteQuery,
  useQueryClient,
} from "@tanstack/react-query";
import { useState } from "react";
import { useNavigate } from "react-router";
import { DeliveryWarning } from "../alerts/DeliveryWarning";
import { byUrgency, SEVERITIES } from "../alerts/format";
import { IncidentRow } from "../alerts/IncidentRow";
import {
  closedIncidentsQuery,
  type IncidentQuery,
  openIncidentPagesQuery,
} from "../alerts/queries";
import { SeverityBadge } from "../alerts/Severity";
import { canRefetch, type Page } from "../api/pages";
import type { IncidentOut } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { LoadMore, NextPage, UpdatesPaused } from "../components/LoadMore";
import { NameFilter } from "../components/NameFilter";
import { Panel, SkeletonLines } from "../components/Panel";
import { usePageShortcuts } from "../components/shortcuts";
import { useTitle } from "../lib/useTitle";
import { knownValues, useUrlState } from "../lib/useUrlState";

export default function Incidents() {
  useTitle("Incidents");
  const [params, change] = useUrlState();
  const subject = params.get("subject") ?? "";
  const severity = knownValues(params.getAll("severity"), SEVERITIES)[0];
  const filter: IncidentQuery = {
    ...(subject ? { subject } : {}),
    ...(severity ? { severity } : {}),
  };
  const open = useInfiniteQuery(openIncidentPagesQuery(filter));
  const openItems = open.data?.pages.flatMap((page) => page.items).toSorted(byUrgency);
  const filtered = Boolean(subject || severity);
  const closed = useInfiniteQuery(closedIncidentsQuery(filter));
  const client = useQueryClient();
  const restart = () =>
    void client.resetQueries({ queryKey: closedIncidentsQuery(filter).queryKey, exact: true });
  const rows = [...(openItems ?? []), ...(closed.data?.pages.flatMap((page) => page.items) ?? [])];
  const current = useKeyboardSelection(rows);
  return (
    <>
      <div className="page-head">
        <h1>Incidents</h1>
      </div>
      <div className="toolbar">
        <NameFilter
          className="search"
          miw={220}
          data-page-search
          aria-label="Job or monitor"
          placeholder="Name of a job or monitor"
          leftSection={<IconSearch size={14} aria-hidden="true" />}
          value={subject}
          onChange={(value) => change({ subject: value })}
        />
        <fieldset className="chips" style={{ border: 0, padding: 0, margin: 0 }}>
          <legend className="sr-only">Severity</legend>
          {SEVERITIES.map((level) => (
            <button
              type="button"
              key={level}
              className="chip"
              aria-pressed={level === severity}
              onClick={() => change({ severity: level === severity ? null : level })}
            >
              <SeverityBadge severity={level} />
            </button>
          ))}
        </fieldset>
        {filtered && (
          <Button
            variant="subtle"
            color="gray"
            onClick={() => change({ subject: null, severity: null })}
          >
            Clear filters
          </Button>
        )}
      </div>
      <div className="grid">
        <DeliveryWarning />
        <Panel
          title="Open"
          flush
          aside={openItems && `${openItems.length}${open.hasNextPage ? "+" : ""}`}
        >
          {open.error && !open.data ? (
            <ErrorNote error={open.error} retry={() => void open.refetch()} />
          ) : !openItems || (open.isPlaceholderData && openItems.length === 0) ? (
            <SkeletonLines />
          ) : openItems.length === 0 ? (
            <div className="blank">
              {filtered ? "No open incidents match." : "No open incidents."}
            </div>
          ) : (
            <ul className="entries">
              {openItems.map((incident) => (
                <IncidentRow
                  key={incident.id}
                  incident={incident}
                  current={incident.id === current}
                />
              ))}
            </ul>
          )}
          <NextPage list={open} />
        </Panel>
        <ClosedIncidents closed={closed} restart={restart} current={current} />
      </div>
    </>
  );
}

/** The incident that j and k have selected. It is kept by id, because acknowledging reorders rows. */
function useKeyboardSelection(rows: readonly IncidentOut[]): string | undefined {
  const navigate = useNavigate();
  const [id, setId] = useState<string>();
  const index = rows.findIndex((incident) => incident.id === id);
  const move = (by: number) => {
    const next = rows[Math.max(0, index + by)];
    if (!next) return;
    setId(next.id);
    document
      .querySelector(`[data-incident="${next.number}"]`)
      ?.scrollIntoView({ block: "nearest" });
  };
  usePageShortcuts({
    j: () => move(1),
    k: () => move(-1),
    Enter: () => index >= 0 && void navigate(`/incidents/${rows[index]?.number}`),
    Escape: () => setId(undefined),
  });
  return id;
}

function ClosedIncidents({
  closed,
  restart,
  current,
}: {
  closed: UseInfiniteQueryResult<InfiniteData<Page<IncidentOut>>>;
  restart: () => void;
  current: string | undefined;
}) {
  const items = closed.data?.pages.flatMap((page) => page.items) ?? [];
  const stopped = closed.data?.pages.at(-1)?.stopped ?? false;
  return (
    <Panel title="Closed" flush>
      {!canRefetch(closed.data) && <UpdatesPaused restart={restart} />}
      {closed.error && !closed.data ? (
        <ErrorNote error={closed.error} retry={() => void closed.refetch()} />
      ) : !closed.data || (closed.isPlaceholderData && items.length === 0) ? (
        <SkeletonLines />
      ) : items.length === 0 ? (
        !stopped && <div className="blank">No closed incidents.</div>
      ) : (
        <ul className="entries">
          {items.map((incident) => (
            <IncidentRow key={incident.id} incident={incident} current={incident.id === current} />
          ))}
        </ul>
      )}
      {closed.isFetchNextPageError && <ErrorNote error={closed.error} />}
      {closed.hasNextPage && (
        <LoadMore
          noun="incidents"
          stopped={stopped}
          empty={items.length === 0}
          loading={closed.isFetchingNextPage}
          onClick={() => void closed.fetchNextPage()}
        />
      )}
    </Panel>
  );
}
