import { Text } from "@mantine/core";
import { modals } from "@mantine/modals";
import { notifications } from "@mantine/notifications";
import { useQueryClient } from "@tanstack/react-query";
import { Link } from "react-router";
import { messageOf } from "../api/problem";
import { jobMutations, queryKeys } from "../api/queries";
import type { JobPauseIn } from "../api/schema";
import { useSession } from "../api/session";
import type { Action } from "../lib/permissions";
import { count } from "../lib/text";
import { askForNote } from "./askForNote";
import { confirmIfAtMostOnce } from "./confirmIfAtMostOnce";

export interface JobRef {
  id: string;
  name: string;
  delivery?: string;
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
const CONCURRENCY = 6;
/** An action on more jobs than this shows a progress toast. */
const PROGRESS_THRESHOLD = 20;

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

  /** Applies the action to each job. Failures are reported in one toast, with the first error. */
  async function run(
    action: JobAction,
    jobs: readonly JobRef[],
    { quiet = false, pause }: { quiet?: boolean; pause?: JobPauseIn } = {},
  ): Promise<void> {
    const failures: { job: JobRef; error: unknown }[] = [];
    const done: JobRef[] = [];
    let execution: string | undefined;
    const queue = [...jobs];
    const progress =
      jobs.length > PROGRESS_THRESHOLD ? showProgressToast(action, jobs.length) : null;
    await Promise.all(
      Array.from({ length: Math.min(CONCURRENCY, queue.length) }, async () => {
        for (let job = queue.shift(); job; job = queue.shift()) {
          try {
            const result = await (action === "pause"
              ? jobMutations.pause(job.id, { until: job.paused_until ?? null, ...pause })
              : jobMutations[action](job.id));
            if (action === "trigger" && result) execution = result.id;
            // A note or an undo repeats the pause, which must keep its end.
            done.push(pause?.until ? { ...job, paused_until: pause.until } : job);
          } catch (error) {
            failures.push({ job, error });
          }
        }
      }),
    );
    if (progress) notifications.hide(progress);
    await refresh();
    if (done.length > 0) {
      onDone?.(action, done);
      if (!quiet) showSuccessToast(action, done, execution);
    }
    const first = failures[0];
    if (first) {
      notifications.show({
        color: "red",
        autoClose: 12_000,
        title:
          failures.length === 1
            ? `${first.job.name} was not ${PAST_LABELS[action]}`
            : `${count(failures.length, "job")} were not ${PAST_LABELS[action]}`,
        message: messageOf(first.error),
      });
    }
  }

  function showProgressToast(action: JobAction, jobCount: number): string {
    const id = `doing-${Date.now()}`;
    notifications.show({
      id,
      loading: true,
      autoClose: false,
      withCloseButton: false,
      message: `${PROGRESS_LABELS[action]} ${count(jobCount, "job")}…`,
    });
    return id;
  }

  function showSuccessToast(
    action: JobAction,
    done: readonly JobRef[],
    execution: string | undefined,
  ) {
    const subject = done.length === 1 ? (done[0] as JobRef).name : count(done.length, "job");
    const inverse = UNDO[action];
    const undo = inverse && refusal(PERMISSIONS[inverse]) === null ? inverse : undefined;
    const id = `done-${Date.now()}`;
    notifications.show({
      id,
      autoClose: undo ? 8_000 : 5_000,
      message: (
        <Text size="sm" component="div" style={{ display: "flex", gap: 12 }}>
          <span className="grow">
            {subject} {PAST_LABELS[action]}
          </span>
          {action === "pause" && (
            <button
              type="button"
              className="sort"
              style={{ fontWeight: 600, textDecoration: "underline" }}
              onClick={() => {
                notifications.hide(id);
                askForNote({
                  title: `Note on the pause of ${subject}`,
                  labels: { confirm: "Save" },
                  onConfirm: (note) =>
                    note && void run(action, done, { quiet: true, pause: { note } }),
                });
              }}
            >
              Add note
            </button>
          )}
          {undo && (
            <button
              type="button"
              className="sort"
              style={{ fontWeight: 600, textDecoration: "underline" }}
              onClick={() => {
                notifications.hide(id);
                void run(undo, done, { quiet: true });
              }}
            >
              Undo
            </button>
          )}
          {execution && done.length === 1 && (
            <Link
              className="link"
              to={`/executions/${execution}`}
              onClick={() => notifications.hide(id)}
            >
              View execution
            </Link>
          )}
        </Text>
      ),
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
    const subject = many ? count(jobs.length, "job") : (jobs[0] as JobRef).name;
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

  return { confirmAndRun, run };
}
