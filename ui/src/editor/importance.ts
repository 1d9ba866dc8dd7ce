import { SERVER_RETRIES } from "../lib/deployRetries";
import { type JobForm, overlapOf, trackOf, usualOverlap } from "../lib/form";
import { SERVER_DEFAULT, withoutTimeouts } from "../lib/retryConditions";
import { TARGETS } from "../targets";

export const ANSWERS = ["latest", "every", "once"] as const;

/** Which of a job's runs matter: the editor's one question about tracking, overlap and repeats. */
export type Importance = (typeof ANSWERS)[number];

/**
 * The fields that an answer sets. None of them retries a call that has timed out. Retries that
 * nobody has tuned become the usual ones.
 */
export function withImportance(form: JobForm, answer: Importance): Partial<JobForm> {
  const track = answer === "latest" ? "latest" : "every";
  const on = retriesTimeouts(form) ? withoutTimeouts(form.retry.on) : form.retry.on;
  return {
    track,
    overlap: usualOverlap({ ...form, track }),
    delivery: answer === "once" ? "at_most_once" : "at_least_once",
    retry: { ...form.retry, on, ...(hasServerRetries(form) && { max_attempts: "", initial: "" }) },
  };
}

/** The answer that a form's fields amount to. `implied` is the `track` of a job that sets none. */
export function importanceOf(form: JobForm, implied = ""): Importance | "custom" {
  const track = trackOf(form) || implied;
  if (!track || overlapOf(form) !== usualOverlap({ ...form, track })) return "custom";
  if (form.delivery === "at_most_once") return track === "every" ? "once" : "custom";
  if (retriesTimeouts(form)) return "custom";
  return track === "every" ? "every" : "latest";
}

function hasServerRetries({ retry }: JobForm): boolean {
  const { max_attempts, initial } = SERVER_RETRIES;
  return retry.max_attempts === max_attempts && retry.initial === initial;
}

function retriesTimeouts({ retry, target }: JobForm): boolean {
  const on = retry.on ?? SERVER_DEFAULT;
  const retries = Boolean(TARGETS[target.kind].mayTimeOut) && retry.max_attempts.trim() !== "1";
  return retries && withoutTimeouts(on).join() !== on.join();
}
