import { useQueries } from "@tanstack/react-query";
import { Link } from "react-router";
import { jobPageQuery } from "../api/queries";
import { WithTags } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { Panel, SkeletonLines } from "../components/Panel";
import { jobPath } from "../lib/paths";
import { WorkButton } from "../work/WorkButton";

const MAX_JOBS = 50;

/** The jobs that a person's limited role is for. `null` for `tags` means all. */
export function OwnJobs({ tags }: { tags: readonly string[] | null }) {
  // The filter by tags wants all of them, whereas a role is for any one.
  const lists = useQueries({
    queries: (tags ?? [null]).map((tag) =>
      jobPageQuery({
        tag: tag === null ? undefined : [tag],
        status: ["active", "paused", "completed"],
        sort: "name",
        limit: MAX_JOBS,
      }),
    ),
  });
  const error = lists.find((list) => list.error)?.error;
  const byId = new Map(lists.flatMap((list) => list.data?.items ?? []).map((job) => [job.id, job]));
  const jobs = [...byId.values()].sort((a, b) => a.name.localeCompare(b.name));
  const hasMore = lists.some((list) => list.data?.next_cursor);
  return (
    <Panel
      title="Your jobs"
      flush
      aside={
        hasMore && (
          <Link className="link" to="/jobs">
            Show all
          </Link>
        )
      }
    >
      {error ? (
        <ErrorNote error={error} />
      ) : lists.some((list) => list.isPending) ? (
        <SkeletonLines />
      ) : jobs.length === 0 ? (
        <div className="blank">
          {tags ? `No job has the tag ${tags.join(" or ")} yet.` : "There are no jobs yet."}
        </div>
      ) : (
        <ul className="rows">
          {jobs.map((job) => (
            <li key={job.id} style={{ paddingBlock: 8 }}>
              <div className="grow wrap">
                <Link className="name" to={jobPath(job)}>
                  {job.name}
                </Link>
                <div className="dim">{job.description}</div>
              </div>
              <WithTags tags={job.tags}>
                <WorkButton action="run" job={job} of={job.name} primary />
              </WithTags>
            </li>
          ))}
        </ul>
      )}
    </Panel>
  );
}
