import { useQuery } from "@tanstack/react-query";
import { reportQuery } from "../api/queries";
import type { JobOut } from "../api/schema";

/** Says that a poll has skipped most of the last hour's times, unless its definition allows that. */
export function SkippingNote({ job }: { job: JobOut }) {
  const [row] = useQuery(reportQuery({ since: "1h", job: job.id })).data?.items ?? [];
  if (!(row?.outgrows_interval && row.why)) return null;
  return (
    <div className="note warn">
      It skipped {row.why.periods.toLocaleString("en")} of its {row.due.toLocaleString("en")} times
      in the last hour, because its runs outlast its interval. Lengthen the interval, or choose to
      skip overlapping runs.
    </div>
  );
}
