import { Button } from "@mantine/core";
import { useInfiniteQuery, useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { Link } from "react-router";
import { ApiError } from "../api/problem";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { Guarded } from "../components/Guarded";
import { LoadMore } from "../components/LoadMore";
import { Panel } from "../components/Panel";
import { RelTime } from "../components/Time";
import { pagePath } from "../lib/paths";
import { count } from "../lib/text";
import { DAY } from "../lib/time";
import { PERIODS, POLL_INTERVAL_MS } from "../periods/queries";
import { CHECK_HELP } from "../periods/states";
import { EntryText } from "./EntryText";
import { type Entry, groupEntries, jobOf } from "./entries";
import { dismissExpired, listUndone } from "./requests";
import { WorkButton } from "./WorkButton";

const FIRST_JOBS = 5;
const FIRST_ENTRIES = 3;
/** For how long after an upgrade an empty list is shown, because it may lack earlier work. */
const NEW_FOR = 7 * DAY;

export function useUndoneWork(job?: string) {
  return useInfiniteQuery({
    queryKey: [PERIODS, "undone", job],
    queryFn: ({ pageParam }) => listUndone({ job, ranges: true, cursor: pageParam }),
    initialPageParam: undefined as string | undefined,
    getNextPageParam: (page) => page.next_cursor,
    refetchInterval: POLL_INTERVAL_MS,
  });
}

/** The list of undone work, of one job or of all. It is absent while nothing is undone. */
export function UndoneWork({ job }: { job?: string }) {
  const [expanded, setExpanded] = useState(false);
  const list = useUndoneWork(job);
  const { total = 0, expired = 0 } = list.data?.pages[0] ?? {};
  if (!list.data && list.error instanceof ApiError && !list.error.unreachable)
    return <ErrorNote error={`Could not list undone work: ${list.error.message}`} />;
  const since = list.data?.pages[0]?.complete_since;
  const isNew = since != null && list.dataUpdatedAt - Date.parse(since) < NEW_FOR;
  if (total + expired === 0 && !isNew) return null;
  const entries = list.data?.pages.flatMap((page) => page.items) ?? [];
  const groups = groupEntries(entries);
  const shown = expanded
    ? entries
    : groups.slice(0, FIRST_JOBS).flatMap((group) => group.slice(0, FIRST_ENTRIES));
  return (
    <div className="undone-work">
      <Panel title="Undone work" flush aside={total > 0 && count(total, "run")}>
        {total > 0 && (
          <div className="work-head undone-note">
            <div className="grow dim">
              Repair runs this work. Mark records that it was done elsewhere, or is not wanted.{" "}
              {entries.some(({ period }) => period.status === "check") && CHECK_HELP}
            </div>
            {job === undefined && (groups.length > 1 || list.hasNextPage) && (
              <div className="work-actions">
                {list.hasNextPage || groups.length > FIRST_JOBS ? (
                  <WorkButton action="repair" label="Repair many…" many />
                ) : (
                  <WorkButton
                    action="repair"
                    label={`Repair ${count(groups.length, "job")}…`}
                    jobs={groups.map(([first]) => jobOf(first))}
                  />
                )}
                <WorkButton action="mark" label="Mark many…" many />
              </div>
            )}
          </div>
        )}
        <ul className="entries">
          {groupEntries(shown).map((group) => (
            <JobEntries key={group[0].job_id} entries={group} />
          ))}
        </ul>
        {(shown.length < entries.length || list.hasNextPage) && (
          <LoadMore
            noun="runs"
            stopped={false}
            empty={false}
            loading={list.isFetchingNextPage}
            onClick={() => (expanded ? void list.fetchNextPage() : setExpanded(true))}
          />
        )}
        {expired > 0 && <Expired runs={expired} ofOneJob={job !== undefined} />}
        {since && (
          <div className="work-head undone-note">
            <div className="grow dim">
              {total === 0 && "Nothing is listed. "}
              This list is complete since the upgrade <RelTime at={since} />. Look for earlier
              failures on each job's page.
            </div>
          </div>
        )}
      </Panel>
    </div>
  );
}

function JobEntries({ entries }: { entries: [Entry, ...Entry[]] }) {
  const job = jobOf(entries[0]);
  return (
    <li className="undone-job" data-undone={job.name}>
      <div className="work-head">
        <span className="grow">
          <Link className="name entry-name" to={pagePath(job)}>
            {job.name}
          </Link>
        </span>
        <div className="work-actions">
          <WorkButton action="repair" jobs={[job]} of={`runs of ${job.name}`} />
          <WorkButton action="mark" subjects={[job]} of={`runs of ${job.name}`} />
        </div>
      </div>
      {entries.map((entry) => (
        <EntryText key={entry.period.id} entry={entry} />
      ))}
    </li>
  );
}

function Expired({ runs, ofOneJob }: { runs: number; ofOneJob: boolean }) {
  const client = useQueryClient();
  const { refusal } = useSession();
  const dismiss = useMutation({
    mutationFn: dismissExpired,
    onSuccess: () => client.invalidateQueries({ queryKey: [PERIODS] }),
  });
  return (
    <div className="work-head undone-note">
      <div className="grow">
        {count(runs, "older run")} left this list without being done or marked. It keeps each job's
        newest 1,000, for 400 days.
      </div>
      <Guarded reason={refusal("trigger")}>
        {(disabled) => (
          <Button
            variant="default"
            disabled={disabled}
            loading={dismiss.isPending}
            onClick={() => dismiss.mutate()}
          >
            {ofOneJob ? "Dismiss for all jobs" : "Dismiss"}
          </Button>
        )}
      </Guarded>
      {dismiss.error && <ErrorNote error={dismiss.error} />}
    </div>
  );
}
