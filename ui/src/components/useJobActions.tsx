import { Text } from "@mantine/core";
import { modals } from "@mantine/modals";
import { useQueryClient } from "@tanstack/react-query";
import { Link } from "react-router";
import { jobMutations, queryKeys } from "../api/queries";
import type { JobOut, JobPauseIn } from "../api/schema";
import { useSession } from "../api/session";
import { AT_MOST_ONCE_WARNING } from "../lib/labels";
import type { Action } from "../lib/permissions";
import { capitalize, count } from "../lib/text";
import { applyToEach, describeSelection } from "./applyToEach";
import { askForNote } from "./askForNote";
import { askForTrigger } from "./askForTrigger";
import { confirmIfAtMostOnce } from "./confirmIfAtMostOnce";
import { confirmShortcut } from "./confirmShortcut";
import { showActionToast } from "./showActionToast";

export interface JobRef {
  id: string;
  name: string;
  delivery?: string;
  params?: JobOut["params"];
  paused_until?: string | null;
}

export type JobAction = "trigger" | "pause" | "resume" | "skip" | "unskip" | "remove";

/** The permission that each action requires. */
export const PERMISSIONS: Record<JobAction, Action> = {
  trigger: "trigger",
  pause: "pause",
  resume: "resume",
  skip: "pause",
  unskip: "resume",
  remove: "define",
};

const PAST_LABELS: Record<JobAction, string> = {
  trigger: "triggered",
  pause: "paused",
  resume: "resumed",
  skip: "set to skip a run",
  unskip: "set to run as scheduled",
  remove: "deleted",
};
const PROGRESS_LABELS: Record<JobAction, string> = {
  trigger: "Triggering",
  pause: "Pausing",
  resume: "Resuming",
  skip: "Skipping the next run of",
  unskip: "Undoing the skip of",
  remove: "Deleting",
};
const UNDO: Partial<Record<JobAction, JobAction>> = {
  pause: "resume",
  resume: "pause",
  skip: "unskip",
  unskip: "skip",
};

const SHORTCUT_EFFECTS = {
  trigger: "The job runs now. Its schedule is not affected.",
  pause: "No scheduled run starts until the job is resumed.",
  resume: "The job runs on its schedule again.",
};

/** Actions on one or more jobs. Reversible actions offer an undo instead of a confirmation. */
export function useJobActions(onDone?: (action: JobAction, done: readonly JobRef[]) => void) {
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

  /** Applies the action to each job. `quiet` omits the toast that confirms it. */
  async function run(
    action: JobAction,
    jobs: readonly JobRef[],
    { quiet = false, pause }: { quiet?: boolean; pause?: JobPauseIn } = {},
  ): Promise<void> {
    let execution: string | undefined;
    const labels = { noun: "job", progress: PROGRESS_LABELS[action], past: PAST_LABELS[action] };
    const changed = await applyToEach(jobs, labels, async (job) => {
      const result = await (action === "pause"
        ? jobMutations.pause(job.id, { until: job.paused_until ?? null, ...pause })
        : jobMutations[action](job.id));
      if (action === "trigger" && result) execution = result.id;
    });
    // A note or an undo repeats the pause, which must keep its end.
    const done = changed.map((job) => (pause?.until ? { ...job, paused_until: pause.until } : job));
    await refresh();
    if (done.length === 0) return;
    onDone?.(action, done);
    if (!quiet) showSuccessToast(action, done, execution);
  }

  function showSuccessToast(
    action: JobAction,
    done: readonly JobRef[],
    execution: string | undefined,
  ) {
    const subject = describeSelection(done, "job");
    const undo = UNDO[action];
    const addNote = () =>
      askForNote({
        title: `Note on the pause of ${subject}`,
        labels: { confirm: "Save" },
        onConfirm: (note) => note && void run(action, done, { quiet: true, pause: { note } }),
      });
    showActionToast(
      `${subject} ${PAST_LABELS[action]}`,
      {
        "Add note": action === "pause" && addNote,
        Undo:
          undo &&
          refusal(PERMISSIONS[undo]) === null &&
          (() => void run(undo, done, { quiet: true })),
      },
      (close) =>
        execution &&
        done.length === 1 && (
          <Link className="link" to={`/executions/${execution}`} onClick={close}>
            View execution
          </Link>
        ),
    );
  }

  /** Triggers a job with the parameters and date that the user enters, starting from `params`. */
  function triggerWithOptions(job: JobRef, params?: Record<string, string>): void {
    askForTrigger(job, params, async (options) => {
      const execution = await jobMutations.trigger(job.id, options);
      void refresh();
      onDone?.("trigger", [job]);
      showSuccessToast("trigger", [job], execution.id);
    });
  }

  /** Runs the action, after confirmation for a deletion, a bulk trigger or an at-most-once job. */
  function confirmAndRun(action: JobAction, jobs: readonly JobRef[]): void {
    if (jobs.length === 0) return;
    const many = jobs.length > 1;
    if (UNDO[action]) {
      void run(action, jobs);
      return;
    }
    const subject = describeSelection(jobs, "job");
    if (action === "trigger" && !many && jobs[0]?.params) {
      triggerWithOptions(jobs[0]);
      return;
    }
    if (action === "trigger" && !many) {
      const delivery = jobs[0]?.delivery ?? "";
      confirmIfAtMostOnce(
        `Trigger ${subject} now?`,
        "Trigger",
        delivery,
        () => void run(action, jobs),
      );
      return;
    }
    const atMostOnceCount = jobs.filter((job) => job.delivery === "at_most_once").length;
    modals.openConfirmModal({
      title: action === "remove" ? `Delete ${subject}?` : `Trigger ${subject} now?`,
      children: (
        <Text size="sm">
          {action === "remove"
            ? "Scheduled runs stop and the name can be reused. History is kept until it expires. This cannot be undone."
            : "Each job runs now. Schedules are not affected."}
          {action === "trigger" &&
            atMostOnceCount > 0 &&
            ` ${count(atMostOnceCount, "is", "are")} delivered at most once, so a duplicate call may be harmful.`}
        </Text>
      ),
      labels: {
        confirm: action === "remove" ? "Delete" : "Trigger",
        cancel: "Cancel",
      },
      ...(action === "remove" ? { confirmProps: { color: "red.8" } } : {}),
      onConfirm: () => void run(action, jobs),
    });
  }

  /** Runs the action of a keyboard shortcut, always after confirmation. */
  function runFromShortcut(action: keyof typeof SHORTCUT_EFFECTS, job: JobRef): void {
    const isRisky = action === "trigger" && job.delivery === "at_most_once";
    const effect = isRisky ? AT_MOST_ONCE_WARNING : SHORTCUT_EFFECTS[action];
    confirmShortcut(capitalize(action), job.name, effect, () => {
      if (action === "trigger" && job.params) triggerWithOptions(job);
      else void run(action, [job]);
    });
  }

  return { confirmAndRun, run, runFromShortcut, triggerWithOptions };
}
