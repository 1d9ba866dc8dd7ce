import { Text } from "@mantine/core";
import { modals } from "@mantine/modals";
import { useQueryClient } from "@tanstack/react-query";
import { jobMutations, queryKeys } from "../api/queries";
import type { JobOut, JobPauseIn } from "../api/schema";
import { useSession } from "../api/session";
import type { Action } from "../lib/permissions";
import { capitalize } from "../lib/text";
import { openWorkDialog } from "../work/dialog";
import { needsChoice, offerRepair, previewPause } from "../work/offers";
import { askForNote } from "./askForNote";
import { confirmShortcut } from "./confirmShortcut";
import { showActionToast } from "./showActionToast";
import { showFailure } from "./Toasts";

type Change = "pause" | "resume" | "skip" | "unskip" | "end" | "remove";
export type JobAction = Change | "trigger";

/** The permission that each action requires. */
export const PERMISSIONS: Record<JobAction, Action> = {
  trigger: "trigger",
  pause: "pause",
  resume: "resume",
  skip: "pause",
  unskip: "resume",
  end: "cancel",
  remove: "define",
};

const PAST_LABELS: Record<Change, string> = {
  pause: "paused",
  resume: "resumed",
  skip: "set to skip a run",
  unskip: "set to run as scheduled",
  end: "cancelled",
  remove: "deleted",
};

const SHORTCUT_EFFECTS = {
  pause: "No scheduled run starts until the job is resumed.",
  resume: "The job runs on its schedule again.",
};

/**
 * Returns the change that restores a job as it was before an action, if there is one. A pause
 * cancels waiting runs and ends the job's part in an incident. A resumption forgets who had paused
 * the job, why, and whether its times were owed.
 */
function findUndo(action: Change, before: JobOut, fields: JobPauseIn): Change | null {
  if (action === "skip") return "unskip";
  if (action === "unskip") return "skip";
  const isCalm =
    before.failures_in_a_row === 0 &&
    ["up", "new", "paused"].includes(before.health?.state ?? "") &&
    before.last_execution?.finished_at !== null;
  if (action !== "pause" || !isCalm) return null;
  if (before.status === "active") return "resume";
  return fields.times ? null : "pause";
}

/** Actions on one job. Those that can be undone offer that. */
export function useJobActions(onDone?: (action: JobAction, job: JobOut) => void) {
  const client = useQueryClient();
  const { refusal } = useSession();

  async function refresh() {
    await Promise.all(
      [
        queryKeys.jobs,
        queryKeys.job,
        queryKeys.executions,
        queryKeys.stats,
        queryKeys.recent,
        "pause",
      ].map((key) => client.invalidateQueries({ queryKey: [key] })),
    );
  }

  /** Changes the job. `quiet` omits the toast that confirms it. A pause keeps its end by default. */
  async function run(
    action: Change,
    job: JobOut,
    { quiet = false, pause = {} }: { quiet?: boolean; pause?: JobPauseIn } = {},
  ): Promise<void> {
    const fields = { until: job.paused_until ?? null, ...pause };
    try {
      await (action === "pause"
        ? jobMutations.pause(job.id, fields)
        : jobMutations[action](job.id));
    } catch (error) {
      showFailure(`${job.name} was not ${PAST_LABELS[action]}`, error);
      return refresh();
    }
    await refresh();
    onDone?.(action, job);
    if (!quiet) showSuccessToast(action, job, fields);
    if (action === "resume" && refusal("retry") === null) await offerRepair([job]);
  }

  /** Pauses the job. If runs that matter fall into the pause, asks about them first. */
  async function pause(job: JobOut, until?: string): Promise<void> {
    const fields = until ? { until } : {};
    // Two clicks share this read, so that their pauses are sent together, and so only once.
    const expected = await client.fetchQuery({
      queryKey: ["paused-runs", job.id, until],
      queryFn: () => previewPause(job, until),
      staleTime: 0,
    });
    if (!needsChoice(expected)) return run("pause", job, { pause: fields });
    const { askAboutTimes } = await import("../work/owedTimes");
    askAboutTimes(job, {
      expected,
      until,
      onPause: (times) => void run("pause", job, { pause: { ...fields, times } }),
    });
  }

  function showSuccessToast(action: Change, before: JobOut, fields: JobPauseIn) {
    const undo = findUndo(action, before, fields);
    const addNote = () =>
      askForNote({
        title: `Note on the pause of ${before.name}`,
        labels: { confirm: "Save" },
        onConfirm: (note) =>
          note && void run(action, before, { quiet: true, pause: { until: fields.until, note } }),
      });
    showActionToast(`${before.name} ${PAST_LABELS[action]}`, {
      "Add note": action === "pause" && addNote,
      Undo:
        undo !== null &&
        refusal(PERMISSIONS[undo]) === null &&
        (() => void run(undo, before, { quiet: true })),
    });
  }

  /** Runs the action, after a dialog if it is a run, a cancellation or a deletion. */
  function confirmAndRun(action: JobAction, job: JobOut): void {
    if (action === "trigger") openWorkDialog({ action: "run", job });
    else if (action === "pause") void pause(job);
    else if (action === "end") {
      modals.openConfirmModal({
        title: `Cancel ${job.name}?`,
        children: <Text size="sm">It will not run, unless you give it a time again.</Text>,
        labels: { confirm: "Cancel the job", cancel: "Keep it" },
        onConfirm: () => void run(action, job),
      });
    } else if (action !== "remove") void run(action, job);
    else {
      modals.openConfirmModal({
        title: `Delete ${job.name}?`,
        children: (
          <Text size="sm">
            Scheduled runs stop and the name can be reused. History is kept until it expires. This
            cannot be undone.
          </Text>
        ),
        labels: { confirm: "Delete", cancel: "Cancel" },
        confirmProps: { color: "red.8" },
        onConfirm: () => void run(action, job),
      });
    }
  }

  /** Runs the action of a keyboard shortcut, always after confirmation. */
  function runFromShortcut(action: keyof typeof SHORTCUT_EFFECTS, job: JobOut): void {
    confirmShortcut(capitalize(action), job.name, SHORTCUT_EFFECTS[action], () =>
      confirmAndRun(action, job),
    );
  }

  return { confirmAndRun, pause, run, runFromShortcut };
}
