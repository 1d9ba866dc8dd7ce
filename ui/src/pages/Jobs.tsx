import { Button } from "@mantine/core";
import { type UseQueryResult, useQueries, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { Link, useSearchParams } from "react-router";
import { useChunks } from "../api/chunks";
import {
  type JobQuery,
  jobChunks,
  jobCountQuery,
  recentExecutionsQuery,
  statsQuery,
} from "../api/queries";
import type { JobOut, RecentOut } from "../api/schema";
import { WithTags } from "../api/session";
import { BulkBar } from "../bulk/BulkBar";
import { useSelection } from "../bulk/selection";
import { FirstJob } from "../components/FirstJob";
import { LinkButton } from "../components/LinkButton";
import { useJobActions } from "../components/useJobActions";
import { isHeldUp } from "../dependencies/parents";
import { JOB_LIST } from "../jobs/query";
import { type MenuTarget, RowMenu } from "../jobs/RowMenu";
import { jobTitle } from "../jobs/title";
import { jobPath } from "../lib/paths";
import { formatPhrase } from "../lib/phrase";
import { count } from "../lib/text";
import { readQuery, usedFilters } from "../lists/kind";
import { ListHead } from "../lists/ListHead";
import type { RowContent } from "../lists/ListRow";
import { ListTable } from "../lists/ListTable";
import { ListToolbar } from "../lists/ListToolbar";
import type { Recent } from "../lists/useRecent";
import { Copy } from "../plan/Copy";
import { PlanDialog, type PlanDialogContent } from "../plan/PlanDialog";

/** The job list, with filters and bulk actions. */
export default function Jobs() {
  const query = readQuery(useSearchParams()[0], JOB_LIST);
  const filtered = usedFilters(query).length > 0;
  const chunks = jobChunks(query as JobQuery);
  const list = useChunks(chunks);
  const counts = useQuery(jobCountQuery()).data;
  const retired = useQuery(statsQuery("1h", "1m")).data?.jobs.retired ?? 0;
  const selection = useSelection(list, chunks);
  const { confirmAndRun } = useJobActions((_, job) => selection.remove([job]));
  const [dialog, setDialog] = useState<PlanDialogContent>();
  const [menu, setMenu] = useState<MenuTarget>();
  const empty = !list.pending && !list.stale && !list.error && list.count === 0;
  const copy = { title: "Copy between namespaces and servers", content: <Copy /> };
  return (
    <>
      <ListHead
        kind={JOB_LIST}
        sort={query.sort}
        counts={counts}
        filtered={filtered}
        note={retired > 0 && <Link to="/jobs?status=retired">{count(retired, "retired job")}</Link>}
      >
        <Button variant="default" onClick={() => setDialog(copy)}>
          Copy…
        </Button>
        <LinkButton variant="default" to="/start/import" visibleFrom="xs">
          Import
        </LinkButton>
      </ListHead>
      {empty && !filtered ? (
        <FirstJob />
      ) : (
        <>
          <ListToolbar kind={JOB_LIST} query={query} counts={counts} />
          <ListTable
            kind={JOB_LIST}
            {...{ query, list, selection, describe, useRecentBlocks }}
            onMenu={(job, button) => setMenu({ job, button })}
          />
        </>
      )}
      {menu && (
        <WithTags tags={menu.job.tags}>
          <RowMenu
            key={menu.job.id}
            opened={menu}
            onClose={() => setMenu(undefined)}
            onAction={confirmAndRun}
          />
        </WithTags>
      )}
      <BulkBar kind="job" selection={selection} />
      <PlanDialog dialog={dialog} onClose={() => setDialog(undefined)} />
    </>
  );
}

function describe(job: JobOut): RowContent {
  return {
    title: jobTitle(job),
    path: jobPath(job),
    health: job.health?.state ?? "unknown",
    condition: job.health,
    cause: (zone, now) => formatPhrase(job.health?.phrase, zone, now),
    error: isHeldUp(job.health?.state, job.health) ? null : job.health?.error,
    note: job.description,
    nextAt: job.next_fire_at,
    schedule: job.schedule.description,
    timezone: job.schedule.timezone,
  };
}

function useRecentBlocks(blocks: string[][]): Recent[] {
  return useQueries({ queries: blocks.map((ids) => recentExecutionsQuery(ids, 20)), combine });
}

function combine(blocks: UseQueryResult<RecentOut>[]): Recent[] {
  return blocks
    .flatMap((block) => block.data?.items ?? [])
    .map(({ job_id, last_success_at, executions }) => ({
      id: job_id,
      lastSuccessAt: last_success_at,
      results: executions.map((run) => ({ ...run, path: `/executions/${run.id}` })),
    }));
}
