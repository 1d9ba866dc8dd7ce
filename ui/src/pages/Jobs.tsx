import { Button } from "@mantine/core";
import { IconPlus } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { useMemo, useState } from "react";
import { Link } from "react-router";
import { useChunks } from "../api/chunks";
import { jobChunks, statsQuery } from "../api/queries";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { FirstJob } from "../components/FirstJob";
import { Guarded } from "../components/Guarded";
import { LinkButton } from "../components/LinkButton";
import { useSelection } from "../components/selection";
import { useJobActions } from "../components/useJobActions";
import { JobBulkBar } from "../jobs/JobBulkBar";
import { JobRows } from "../jobs/JobRows";
import { JobToolbar } from "../jobs/JobToolbar";
import { OrderSelect } from "../jobs/OrderSelect";
import { isFiltered, parseFilter, type Sort, toQuery } from "../jobs/query";
import { count } from "../lib/text";
import { useTitle } from "../lib/useTitle";
import { useUrlState } from "../lib/useUrlState";
import { Copy } from "../plan/Copy";
import { PlanDialog, type PlanDialogContent } from "../plan/PlanDialog";

/** The job list, with filters and bulk actions. */
export default function Jobs() {
  useTitle("Jobs");
  const [params, change] = useUrlState();
  const filter = useMemo(() => parseFilter(params), [params]);
  const { refusal } = useSession();
  const filtered = isFiltered(filter);
  const list = useChunks(jobChunks(toQuery(filter)));
  const totals = useQuery(statsQuery("1h", "1m"));
  const selection = useSelection(list);
  // Jobs for which an action failed stay selected.
  const { confirmAndRun } = useJobActions((_, done) => selection.remove(done));
  const [dialog, setDialog] = useState<PlanDialogContent>();
  const onSort = (sort: Sort) => change({ sort: sort === "name" ? null : sort });
  const counts = totals.data?.jobs;
  const total = counts
    ? counts.active + counts.paused + counts.completed + counts.cancelled
    : undefined;
  const empty = !list.pending && !list.stale && !list.error && list.count === 0;

  return (
    <>
      <div className="page-head">
        <h1>Jobs</h1>
        <span className="dim" style={{ alignSelf: "center" }} role="status">
          {total === undefined
            ? ""
            : filtered
              ? `Filtered from ${count(total, "job")}`
              : count(total, "job")}
        </span>
        {counts?.retired !== undefined && (
          <Link to="/jobs?status=retired" style={{ alignSelf: "center" }}>
            {count(counts.retired, "retired job")}
          </Link>
        )}
        <div className="actions">
          <OrderSelect sort={filter.sort} onSort={onSort} />
          <Button
            variant="default"
            onClick={() =>
              setDialog({ title: "Copy between namespaces and servers", content: <Copy /> })
            }
          >
            Copy…
          </Button>
          <LinkButton variant="default" to="/start/import" visibleFrom="xs">
            Import
          </LinkButton>
          <Guarded reason={refusal("define")}>
            {(disabled) => (
              <LinkButton
                to="/jobs/new"
                leftSection={<IconPlus size={15} aria-hidden="true" />}
                disabled={disabled}
              >
                New job
              </LinkButton>
            )}
          </Guarded>
        </div>
      </div>
      <JobToolbar filter={filter} counts={counts} change={change} />
      {list.error && list.count === 0 ? (
        <ErrorNote error={list.error} retry={list.retry} />
      ) : empty && !filtered ? (
        <FirstJob />
      ) : (
        <JobRows
          list={list}
          sort={filter.sort}
          onSort={onSort}
          selection={selection}
          onTag={(tag) => change({ tag: [...new Set([...filter.tags, tag])] })}
          onAction={(action, job) => confirmAndRun(action, [job])}
        />
      )}
      <JobBulkBar selection={selection} onAction={confirmAndRun} />
      <PlanDialog dialog={dialog} onClose={() => setDialog(undefined)} />
    </>
  );
}
