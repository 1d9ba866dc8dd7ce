import { Button, Modal } from "@mantine/core";
import { IconPlus } from "@tabler/icons-react";
import { useIsMutating, useQuery } from "@tanstack/react-query";
import { type ReactNode, useMemo, useState } from "react";
import { useChunks } from "../api/chunks";
import { jobChunks, statsQuery } from "../api/queries";
import type { JobOut } from "../api/schema";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { FirstJob } from "../components/FirstJob";
import { Guarded } from "../components/Guarded";
import { LinkButton } from "../components/LinkButton";
import { useJobActions } from "../components/useJobActions";
import { BulkBar } from "../jobs/BulkBar";
import { JobRows } from "../jobs/JobRows";
import { JobToolbar } from "../jobs/JobToolbar";
import { OrderSelect } from "../jobs/OrderSelect";
import { isFiltered, parseFilter, type Sort, toQuery } from "../jobs/query";
import { count } from "../lib/text";
import { useTitle } from "../lib/useTitle";
import { useUrlState } from "../lib/useUrlState";
import { BulkEdit } from "../plan/BulkEdit";
import { Copy } from "../plan/Copy";
import { APPLY_MUTATION_KEY } from "../plan/Plan";

/** The job list, with filters and bulk actions. */
export default function Jobs() {
  useTitle("Jobs");
  const [params, change] = useUrlState();
  const filter = useMemo(() => parseFilter(params), [params]);
  const { refusal } = useSession();
  const filtered = isFiltered(filter);
  const list = useChunks(jobChunks(toQuery(filter)));
  const totals = useQuery(statsQuery("1h", "1m"));
  const [selected, setSelected] = useState<ReadonlyMap<string, JobOut>>(new Map());
  // Jobs for which an action failed stay selected.
  const { confirmAndRun } = useJobActions((_, done) =>
    setSelected((before) => {
      const doneIds = new Set(done.map((job) => job.id));
      return new Map([...before].filter(([id]) => !doneIds.has(id)));
    }),
  );

  const [dialog, setDialog] = useState<{ title: string; content: ReactNode }>();
  const applying = useIsMutating({ mutationKey: APPLY_MUTATION_KEY }) > 0;
  const names = [...selected.values()].map((job) => job.name);
  const selectionLabel = count(names.length, "job");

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
          selected={selected}
          onSelect={setSelected}
          onTag={(tag) => change({ tag: [...new Set([...filter.tags, tag])] })}
          onAction={(action, job) => confirmAndRun(action, [job])}
        />
      )}
      {selected.size > 0 && (
        <BulkBar
          selected={[...selected.values()]}
          onAction={confirmAndRun}
          onChange={() =>
            setDialog({ title: `Change ${selectionLabel}`, content: <BulkEdit names={names} /> })
          }
          onCopy={() =>
            setDialog({ title: `Copy ${selectionLabel}`, content: <Copy names={names} /> })
          }
          onClear={() => setSelected(new Map())}
        />
      )}
      <Modal
        opened={dialog !== undefined}
        title={dialog?.title}
        size={720}
        centered={false}
        closeOnClickOutside={false}
        onClose={() => applying || setDialog(undefined)}
      >
        {dialog?.content}
      </Modal>
    </>
  );
}
