import { Button } from "@mantine/core";
import { IconClockPause, IconPlayerSkipForward } from "@tabler/icons-react";
import type { JobOut } from "../api/schema";
import { useSession } from "../api/session";
import { ClockTime, RelTime } from "../components/Time";
import { useJobActions } from "../components/useJobActions";

/** Banners for what keeps a job from running: a timed pause or a skipped run. */
export function JobBlockers({ job }: { job: JobOut }) {
  const { refusal } = useSession();
  const { run } = useJobActions();
  return (
    <>
      {job.paused_until && (
        <div className="note silence-note trouble" data-testid="paused-until">
          <IconClockPause size={17} className="tone-warn" aria-hidden="true" />
          <div className="grow wrap">
            <strong>
              Resumes <RelTime at={job.paused_until} />
            </strong>{" "}
            <ClockTime at={job.paused_until} />
          </div>
          {refusal("pause") === null && (
            <Button
              variant="default"
              onClick={() => void run("pause", job, { quiet: true, pause: { until: null } })}
            >
              Stay paused
            </Button>
          )}
        </div>
      )}
      {job.skipped_fire_at && (
        <div className="note silence-note trouble" data-testid="skipped-run">
          <IconPlayerSkipForward size={17} className="tone-warn" aria-hidden="true" />
          <div className="grow wrap">
            <strong>
              Skips the run due <RelTime at={job.skipped_fire_at} />
            </strong>{" "}
            <ClockTime at={job.skipped_fire_at} />
          </div>
          {refusal("resume") === null && (
            <Button variant="default" onClick={() => void run("unskip", job, { quiet: true })}>
              Do not skip
            </Button>
          )}
        </div>
      )}
    </>
  );
}
