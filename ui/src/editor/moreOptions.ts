import { SERVER_RETRIES } from "../lib/deployRetries";
import { type JobForm, trackOf, usualOverlap, usualRetries } from "../lib/form";
import { SERVER_DEFAULT, withoutTimeouts } from "../lib/retryConditions";

const isSet = (value: string, ...usual: string[]) => value !== "" && !usual.includes(value);

/**
 * Which parts of "More options" have a value that is set. A stored job has a value in every field,
 * so defaults do not count, nor does what "Which runs matter?" sets.
 */
export function usedOptions(form: JobForm) {
  const { retry, misfire } = form;
  const usual = usualRetries(form);
  return {
    labels: Boolean(form.tags.length || form.description),
    params: form.params.length > 0,
    parents: form.after.length > 0 && form.schedule.kind !== "after",
    handler: form.on_failure !== "",
    retries:
      isSet(retry.max_attempts, usual.max_attempts, SERVER_RETRIES.max_attempts) ||
      isSet(retry.initial, usual.initial, SERVER_RETRIES.initial) ||
      isSet(retry.factor, "2") ||
      isSet(retry.max, "5m") ||
      isSet(retry.jitter, "0.1") ||
      ![SERVER_DEFAULT, withoutTimeouts(null)].some((on) => `${on}` === `${retry.on ?? on}`) ||
      isSet(form.success.join(), "2xx"),
    policies:
      isSet(form.overlap, "allow", usualOverlap(form)) ||
      isSet(misfire.policy, "latest") ||
      (form.delivery === "at_most_once" && trackOf(form) !== "every") ||
      Boolean(misfire.grace || form.pool || form.metadata),
    numbers: form.expect.length + form.usual.length > 0,
    output: form.notify_output.length > 0,
    retention: Boolean(form.retention || form.success_retention),
    contact: Boolean(form.owner || form.links.length),
  };
}
