import { Text } from "@mantine/core";
import { modals } from "@mantine/modals";
import { useQueryClient } from "@tanstack/react-query";
import { jobMutations, queryKeys } from "../api/queries";
import type { JobPauseIn } from "../api/schema";
import { useSession } from "../api/session";
import type { Action } from "../lib/permissions";
import { capitalize, count } from "../lib/text";
import { openWorkDialog } from "../work/dialog";
import { findTracked, offerRepair } from "../work/offers";
import { applyToEach, describeSelection } from "./applyToEach";
import { askForNote } from "./askForNote";
import { confirmShortcut } from "./confirmShortcut";
import { showActionToast } from "./showActionToast";

export interface JobRef {
  id: string;
  name: string;
  delivery?: string;
  paused_until?: string | null;
  next_fire_at?: string | null;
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
  trigger: "started",
  pause: "paused",
  resume: "resumed",
  skip: "set to skip a run",
  unskip: "set to run as scheduled",
  remove: "deleted",
};
const PROGRESS_LABELS: Record<JobAction, string> = {
  trigger: "Starting",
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
    const labels = { noun: "job", progress: PROGRESS_LABELS[action], past: PAST_LABELS[action] };
    const changed = await applyToEach(jobs, labels, (job) => {
      if (action === "trigger") return jobMutations.trigger(job.id, {});
      if (action !== "pause") return jobMutations[action](job.id);
      return jobMutations.pause(job.id, { until: job.paused_until ?? null, ...pause });
    });
    // A note or an undo repeats the pause, which must keep its end.
    const done = changed.map((job) => (pause?.until ? { ...job, paused_until: pause.until } : job));
    await refresh();
    if (done.length === 0) return;
    onDone?.(action, done);
    if (!quiet) showSuccessToast(action, done);
    if (action === "resume" && refusal("retry") === null) await offerRepair(done);
  }

  /** Pauses jobs. If any would owe a scheduled time in the pause, asks about that first. */
  async function pause(jobs: readonly JobRef[], until?: string): Promise<void> {
    const end = until ? Date.parse(until) : Number.POSITIVE_INFINITY;
    const due = jobs.filter((job) => job.next_fire_at && Date.parse(job.next_fire_at) < end);
    const tracked = await findTracked(due);
    const fields = until ? { until } : {};
    if (tracked.length === 0) return run("pause", jobs, { pause: fields });
    const { askAboutTimes } = await import("../work/owedTimes");
    askAboutTimes(tracked, (times) => void run("pause", jobs, { pause: { ...fields, times } }));
  }

  function showSuccessToast(action: JobAction, done: readonly JobRef[]) {
    const subject = describeSelection(done, "job");
    const undo = UNDO[action];
    const addNote = () =>
      askForNote({
        title: `Note on the pause of ${subject}`,
        labels: { confirm: "Save" },
        onConfirm: (note) => note && void run(action, done, { quiet: true, pause: { note } }),
      });
    showActionToast(`${subject} ${PAST_LABELS[action]}`, {
      "Add note": action === "pause" && addNote,
      Undo:
        undo &&
        refusal(PERMISSIONS[undo]) === null &&
        (() => void run(undo, done, { quiet: true })),
    });
  }

  /** Runs the action, after a dialog unless it can be undone. */
  function confirmAndRun(action: JobAction, jobs: readonly JobRef[]): void {
    const [first] = jobs;
    if (!first) return;
    if (UNDO[action]) {
      void (action === "pause" ? pause(jobs) : run(action, jobs));
      return;
    }
    const subject = describeSelection(jobs, "job");
    if (action === "trigger" && jobs.length === 1) {
      openWorkDialog({ action: "run", job: first });
      return;
    }
    const atMostOnceCount = jobs.filter((job) => job.delivery === "at_most_once").length;
    modals.openConfirmModal({
      title: action === "remove" ? `Delete ${subject}?` : `Run ${subject} now?`,
      children: (
        <Text size="sm">
          {action === "remove"
            ? "Scheduled runs stop and the name can be reused. History is kept until it expires. This cannot be undone."
            : "Each job gets an extra run. To make up for runs that failed, choose Repair instead."}
          {action === "trigger" &&
            atMostOnceCount > 0 &&
            ` ${count(atMostOnceCount, "is", "are")} delivered at most once, so a duplicate call may be harmful.`}
        </Text>
      ),
      labels: {
        confirm: action === "remove" ? "Delete" : "Run now",
        cancel: "Cancel",
      },
      ...(action === "remove" ? { confirmProps: { color: "red.8" } } : {}),
      onConfirm: () => void run(action, jobs),
    });
  }

  /** Runs the action of a keyboard shortcut, always after confirmation. */
  function runFromShortcut(action: keyof typeof SHORTCUT_EFFECTS, job: JobRef): void {
    confirmShortcut(capitalize(action), job.name, SHORTCUT_EFFECTS[action], () =>
      confirmAndRun(action, [job]),
    );
  }

  return { confirmAndRun, pause, run, runFromShortcut };
}
