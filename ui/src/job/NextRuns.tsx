import { useQuery } from "@tanstack/react-query";
import { jobPreviewQuery } from "../api/queries";
import type { JobOut } from "../api/schema";
import { Panel, SkeletonLines } from "../components/Panel";
import { ScrollX } from "../components/ScrollX";
import { RelTime } from "../components/Time";
import { statusDisplay } from "../lib/labels";
import { useZone } from "../lib/prefs";
import { clockTime, formatDay, offsetName } from "../lib/time";

/** A job's next ten scheduled times, in its own time zone and the viewer's. */
export function NextRuns({ job }: { job: JobOut }) {
  const zone = useZone();
  const preview = useQuery(jobPreviewQuery(job.id, job.version, 10));
  const jobZone = job.schedule.timezone;
  const showBothZones = jobZone !== zone;
  return (
    <Panel
      title="Next runs"
      flush
      aside={
        job.status === "active"
          ? undefined
          : `preview; the job is ${statusDisplay(job.status).label.toLowerCase()}`
      }
    >
      {!preview.data ? (
        <SkeletonLines count={10} />
      ) : preview.data.items.length === 0 ? (
        <div className="blank">The schedule has ended.</div>
      ) : (
        <ScrollX label="Next runs">
          <table className="table">
            <thead>
              <tr>
                <th>{jobZone}</th>
                {showBothZones && <th>{zone}</th>}
                <th className="right">From now</th>
              </tr>
            </thead>
            <tbody>
              {preview.data.items.map((run) => {
                const at = Date.parse(run.fire_time);
                return (
                  <tr key={run.fire_time}>
                    <td className="nowrap">
                      {formatDay(at, jobZone)} {clockTime(at, jobZone)}{" "}
                      {run.fire_time === job.skipped_fire_at && (
                        <span className="tag tone-warn">skipped</span>
                      )}
                      {run.offset_changed && (
                        <span
                          className="tag tone-warn"
                          data-tip={`The UTC offset changes to ${offsetName(at, jobZone)}`}
                        >
                          clock change, {offsetName(at, jobZone)}
                        </span>
                      )}
                    </td>
                    {showBothZones && (
                      <td className="nowrap">
                        {formatDay(at, zone)} {clockTime(at, zone)}
                      </td>
                    )}
                    <td className="right dim">
                      <RelTime at={run.fire_time} />
                    </td>
                  </tr>
                );
              })}
            </tbody>
          </table>
        </ScrollX>
      )}
    </Panel>
  );
}
