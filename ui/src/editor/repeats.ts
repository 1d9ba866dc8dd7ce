import type { JobForm } from "../lib/form";
import { OTHER_SERVER_ERRORS, SERVER_DEFAULT, withoutTimeouts } from "../lib/retryConditions";

export type Repeats = "safe" | "not_after_timeout" | "never";

/** What a form says about repeating a call that may have arrived. */
export function repeatsOf({ delivery, retry }: JobForm): Repeats {
  if (delivery === "at_most_once") return "never";
  const retries = retry.max_attempts.trim() !== "1";
  return retries && (retry.on ?? SERVER_DEFAULT).includes("timeout") ? "safe" : "not_after_timeout";
}

export function withRepeats({ retry }: JobForm, repeats: Repeats): Partial<JobForm> {
  if (repeats === "never") return { delivery: "at_most_once" };
  const on = withoutTimeouts(retry.on);
  if (repeats !== "safe") return { delivery: "at_least_once", retry: { ...retry, on } };
  return {
    delivery: "at_least_once",
    retry: {
      ...retry,
      max_attempts: retry.max_attempts.trim() === "1" ? "3" : retry.max_attempts,
      on: [
        ...on.map((condition) => (condition === OTHER_SERVER_ERRORS ? "5xx" : condition)),
        "timeout",
      ],
    },
  };
}
