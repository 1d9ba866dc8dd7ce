import type { JobForm } from "../lib/form";

export const ANSWERS = ["automatic", "latest", "every", "once"] as const;

/** Which of a job's runs matter: the editor's one question about tracking and repeats. */
export type Importance = (typeof ANSWERS)[number];

/** The fields that an answer sets. If every run matters, runs also wait for each other. */
export function withImportance(form: JobForm, answer: Importance): Partial<JobForm> {
  const delivery = answer === "once" ? "at_most_once" : "at_least_once";
  if (answer === "every" || answer === "once")
    return { track: "every", overlap: "queue", delivery };
  return { track: answer === "latest" ? "latest" : "", overlap: ownOverlap(form), delivery };
}

/** The answer that a form's fields amount to. */
export function importanceOf(form: JobForm): Importance | "custom" {
  const isOnce = form.delivery === "at_most_once";
  if (form.track === "every" && !ownOverlap(form)) return isOnce ? "once" : "every";
  if (form.track === "every" || isOnce) return "custom";
  return form.track ? "latest" : "automatic";
}

/** A form's overlap policy, unless that is part of its answer. */
export function ownOverlap({ track, overlap }: JobForm): string {
  return track === "every" && overlap === "queue" ? "" : overlap;
}
