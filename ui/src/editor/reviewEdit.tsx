import { Checkbox } from "@mantine/core";
import { modals } from "@mantine/modals";
import { notifications } from "@mantine/notifications";
import { api, RETRY_429, unwrap } from "../api/client";
import { ApiError, messageOf } from "../api/problem";
import { jobMutations } from "../api/queries";
import type { JobIn, JobOut } from "../api/schema";
import { closeWarnings } from "../components/Toasts";
import type { Review } from "../forms/resource";
import type { Definition } from "../lib/definition";
import { MARK } from "../lib/permissions";
import { capitalize, formatWarning } from "../lib/text";
import { formatPeriod } from "../periods/states";
import { saveMark } from "../work/requests";

async function previewEdit(job: JobOut, body: Definition) {
  try {
    return await unwrap(
      api.POST("/api/v1/jobs/{ref}/edits:preview", {
        ...RETRY_429,
        params: { path: { ref: job.id } },
        body: body as JobIn,
      }),
    );
  } catch (error) {
    // Saving reports invalid input, after it has merged the edits of others.
    if (error instanceof ApiError && error.status >= 400 && error.status < 500) return null;
    throw error;
  }
}

/** Asks before an edit repeats or drops work, and offers to skip a repeat. */
export const reviewEdit: Review<JobOut> = async (job, body, { refusal }) => {
  const effects = await previewEdit(job, body);
  if (!effects?.warnings.length) return {};
  const { warnings, repeated_time: time } = effects;
  const zone = (body.schedule as { timezone?: string } | undefined)?.timezone;
  const name = time ? formatPeriod(time, zone ?? job.schedule.timezone) : "";
  const refused = refusal(...MARK);
  let skips = refused === null;
  return new Promise((resolve) => {
    modals.openConfirmModal({
      title: "This change repeats or drops work",
      children: (
        <div className="grid">
          {warnings.map((warning) => (
            <div key={warning} className="wrap">
              {formatWarning(warning)}.
            </div>
          ))}
          {time && (
            <Checkbox
              label={`Skip the run at ${name}`}
              description={refused ?? "The jobs that run after this one skip it too."}
              defaultChecked={skips}
              disabled={refused !== null}
              onChange={(event) => {
                skips = event.currentTarget.checked;
              }}
            />
          )}
        </div>
      ),
      labels: { confirm: "Save", cancel: "Keep editing" },
      onConfirm: () => {
        const decide = skips ? skipRepeat : allowRepeat;
        // Somebody who could not choose has not chosen to run it.
        resolve(
          time && refused === null ? { afterSave: (saved) => decide(saved, time, name) } : {},
        );
      },
      onClose: () => resolve(null),
    });
  });
};

async function skipRepeat(job: JobOut, time: string, name: string): Promise<void> {
  const note = "A change of the schedule would have repeated this work";
  const mark = { status: "skipped" as const, periods: [time], downstream: true, note };
  try {
    await saveMark({ ...job, kind: "job" }, mark);
    closeWarnings(); // The response to the edit has announced the repeat.
  } catch (error) {
    notifications.show({
      color: "red",
      autoClose: false,
      title: `${job.name} will still run at ${name}`,
      message: `The change is saved, but the run was not skipped. Choose Mark on the job's page. ${capitalize(messageOf(error))}`,
    });
  }
}

/** The server holds back the repeat of a monthly job, or of one that must never repeat a call. */
async function allowRepeat(job: JobOut, time: string, name: string): Promise<void> {
  if (job.skipped_fire_at !== time) return;
  try {
    await jobMutations.unskip(job.id);
    closeWarnings(); // The response to the edit has said that it will not run.
  } catch (error) {
    notifications.show({
      color: "red",
      autoClose: false,
      title: `${job.name} will not run at ${name}`,
      message: `The change is saved, but the run is held back. Choose Do not skip on the job's page. ${capitalize(messageOf(error))}`,
    });
  }
}
