import { NativeSelect, TagsInput, Textarea, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import type { JobOut } from "../api/schema";
import { DurationInput } from "../forms/DurationInput";
import { errorsAt, type JobForm } from "../lib/form";
import { jsonProblem } from "../lib/json";
import { describeTracking, POLICY_HELP } from "../lib/labels";
import { capitalize } from "../lib/text";
import { trackQuery } from "../periods/queries";
import { PoolInput } from "../pools/PoolInput";
import { TARGETS } from "../targets";
import { withCurrentValue } from "./choices";
import { ANSWERS, type Importance, importanceOf, withImportance } from "./importance";

type Errors = readonly { field: string; message: string }[];

const RETRY_ON = [
  "connection",
  "dns",
  "tls",
  "timeout",
  "protocol",
  "too_large",
  "exit",
  "command_timeout",
  "keyword",
  "408",
  "425",
  "429",
  "4xx",
  "5xx",
];

interface Props {
  form: JobForm;
  set: (change: Partial<JobForm>) => void;
  errors: Errors;
}

export function retrySummary({ retry, target }: JobForm): string {
  const attempts = retry.max_attempts.trim();
  if (attempts === "1" || retry.on?.length === 0) return "Off";
  const unnumbered = Object.values(retry).some(Boolean) ? "Custom" : "Default";
  const summary = attempts ? `Up to ${attempts} attempts` : unnumbered;
  return TARGETS[target.kind].whyNoRetries?.(retry.on) ?? summary;
}

const OVERLAP_WORDS: Record<string, string> = {
  allow: "Runs may overlap",
  skip: "No run starts during another",
  queue: "Runs wait for each other",
  replace: "A run replaces the one before",
};
const MISFIRE_WORDS: Record<string, string> = {
  latest: "the latest missed run starts late",
  all: "all missed runs start late",
  skip: "missed runs are skipped",
};

export function policySummary({ overlap, misfire, delivery }: JobForm): string {
  const parts = [
    OVERLAP_WORDS[overlap] ?? overlap,
    MISFIRE_WORDS[misfire.policy] ?? misfire.policy,
    delivery === "at_most_once" && "at most once",
  ];
  return capitalize(parts.filter(Boolean).join(" · ")) || "Default";
}

/** `helpOnce` is for a one-off job. */
const IMPORTANCE: Record<Importance, { label: string; help: string; helpOnce: string }> = {
  automatic: {
    label: "Let Tocsin decide",
    help: "Every failed run is listed as undone work if the definition shows that each matters, as when the job sends its time. Otherwise only the latest is, if the job runs hourly or less often.",
    helpOnce: POLICY_HELP.trackOnce.every,
  },
  latest: {
    label: "Only the latest run matters",
    help: "The next success makes up for a failure, as for a poll or a backup. Failed runs are not listed as undone work, and if the next run is soon, the alert waits for it.",
    helpOnce: `${POLICY_HELP.trackOnce.dispensable} Choose this for a reminder.`,
  },
  every: {
    label: "Every run matters",
    help: "Runs wait for each other, and each one that is not done is listed until you repair or mark it. An error or a crash can repeat a call.",
    helpOnce: `${POLICY_HELP.trackOnce.every} An error or a crash can repeat the call.`,
  },
  once: {
    label: "Every run matters, and none may happen twice",
    help: "Runs wait for each other, and each one that is not done is listed. A call that may have arrived is never repeated. Choose this for payments and mailings.",
    helpOnce: `${POLICY_HELP.trackOnce.every} A call that may have arrived is never repeated. Choose this for a refund.`,
  },
};

/**
 * One question that sets tracking and the delivery guarantee. `stored` is the saved job, as long as
 * the form has its schedule.
 */
export function ImportanceField({
  form,
  set,
  stored,
}: Omit<Props, "errors"> & { stored: JobOut | null }) {
  const implied = useQuery(trackQuery(stored)).data?.default_track;
  const answer = importanceOf(form);
  const isOnce = form.schedule.kind === "at";
  const listing = describeTracking(form.schedule.kind, form.track, implied);
  // For a saved job, the server has said what it decides.
  const describe = (chosen: Importance) =>
    (chosen === "automatic" && listing) || IMPORTANCE[chosen][isOnce ? "helpOnce" : "help"];
  const custom = `The settings under “More options” apply. ${listing}`;
  return (
    <NativeSelect
      style={{ gridColumn: "span 12" }}
      label="Which runs matter?"
      description={answer === "custom" ? custom : describe(answer)}
      data={[
        ...ANSWERS.map((value) => ({ value, label: IMPORTANCE[value].label })),
        ...(answer === "custom" ? [{ value: answer, label: "Custom" }] : []),
      ]}
      value={answer}
      onChange={(event) => set(withImportance(form, event.currentTarget.value as Importance))}
    />
  );
}

export function RetryFields({ form, set, errors }: Props) {
  const change = (part: Partial<JobForm["retry"]>) => set({ retry: { ...form.retry, ...part } });
  return (
    <div className="fields">
      <TextInput
        style={{ gridColumn: "span 4" }}
        label="Maximum attempts"
        description="Including the first; 1 disables retries."
        placeholder="Default"
        inputMode="numeric"
        value={form.retry.max_attempts}
        error={errorsAt(errors, "retry.max_attempts")}
        onChange={(event) => change({ max_attempts: event.currentTarget.value })}
      />
      <DurationInput
        style={{ gridColumn: "span 4" }}
        label="Initial delay"
        description="Before the second attempt."
        placeholder="Default"
        value={form.retry.initial}
        error={errorsAt(errors, "retry.initial")}
        onChange={(event) => change({ initial: event.currentTarget.value })}
      />
      <TextInput
        style={{ gridColumn: "span 4" }}
        label="Backoff factor"
        description="Multiplies each delay."
        placeholder="Default"
        inputMode="decimal"
        value={form.retry.factor}
        error={errorsAt(errors, "retry.factor")}
        onChange={(event) => change({ factor: event.currentTarget.value })}
      />
      <DurationInput
        style={{ gridColumn: "span 4" }}
        label="Maximum delay"
        description="Upper limit for any delay."
        placeholder="Default"
        value={form.retry.max}
        error={errorsAt(errors, "retry.max")}
        onChange={(event) => change({ max: event.currentTarget.value })}
      />
      <TextInput
        style={{ gridColumn: "span 4" }}
        label="Retry jitter"
        description="0.1 varies delays by ±10%."
        placeholder="Default"
        inputMode="decimal"
        value={form.retry.jitter}
        error={errorsAt(errors, "retry.jitter")}
        onChange={(event) => change({ jitter: event.currentTarget.value })}
      />
      <TagsInput
        style={{ gridColumn: "span 12" }}
        label="Retry on"
        description="Error types and status codes, such as 503 or 500-503. They replace the default list."
        placeholder={form.retry.on === null ? "Default" : form.retry.on.length ? "" : "No retries"}
        data={RETRY_ON}
        value={form.retry.on ?? []}
        error={errorsAt(errors, "retry.on")}
        onChange={(on) => change({ on: on.length ? on : null })}
      />
      {!TARGETS[form.target.kind].ignoresStatusCodes && (
        <TagsInput
          style={{ gridColumn: "span 12" }}
          label="Success status codes"
          description="Such as 2xx, 404 or 200-204."
          placeholder={form.success.length ? "" : "2xx"}
          data={["2xx", "3xx", "404", "409"]}
          value={form.success}
          error={errorsAt(errors, "success")}
          onChange={(success) => set({ success })}
        />
      )}
    </div>
  );
}

export function PolicyFields({ form, set, errors }: Props) {
  return (
    <div className="fields">
      <NativeSelect
        style={{ gridColumn: "span 6" }}
        label="Overlap policy"
        description={
          POLICY_HELP.overlap[form.overlap as "allow"] ?? "Scheduled runs do not overlap."
        }
        data={withCurrentValue(
          [
            { value: "", label: "Default" },
            { value: "allow", label: "Allow" },
            { value: "skip", label: "Skip" },
            { value: "queue", label: "Queue" },
            { value: "replace", label: "Replace" },
          ],
          form.overlap,
        )}
        value={form.overlap}
        error={errorsAt(errors, "overlap")}
        onChange={(event) => set({ overlap: event.currentTarget.value })}
      />
      <NativeSelect
        style={{ gridColumn: "span 6" }}
        label="Misfire policy"
        description={POLICY_HELP.misfire[(form.misfire.policy || "latest") as "latest"]}
        data={withCurrentValue(
          [
            { value: "", label: "Default" },
            { value: "latest", label: "Latest" },
            { value: "all", label: "All" },
            { value: "skip", label: "Skip" },
          ],
          form.misfire.policy,
        )}
        value={form.misfire.policy}
        error={errorsAt(errors, "misfire.policy")}
        onChange={(event) =>
          set({ misfire: { ...form.misfire, policy: event.currentTarget.value } })
        }
      />
      <NativeSelect
        style={{ gridColumn: "span 6" }}
        label="Delivery guarantee"
        description={POLICY_HELP.delivery[(form.delivery || "at_least_once") as "at_least_once"]}
        data={withCurrentValue(
          [
            { value: "at_least_once", label: "At least once (default)" },
            { value: "at_most_once", label: "At most once" },
          ],
          form.delivery || "at_least_once",
        )}
        value={form.delivery || "at_least_once"}
        error={errorsAt(errors, "delivery")}
        onChange={(event) => set({ delivery: event.currentTarget.value })}
      />
      <DurationInput
        style={{ gridColumn: "span 6" }}
        label="Misfire threshold"
        description="A run that Tocsin notices later than this, as after an outage, is a misfire."
        placeholder="One interval"
        value={form.misfire.grace}
        error={errorsAt(errors, "misfire.grace")}
        onChange={(event) =>
          set({ misfire: { ...form.misfire, grace: event.currentTarget.value } })
        }
      />
      <TextInput
        style={{ gridColumn: "span 6" }}
        label="Maximum catch-up runs"
        description="Only for the policy “all”."
        placeholder="100"
        inputMode="numeric"
        disabled={form.misfire.policy !== "all"}
        value={form.misfire.max}
        error={errorsAt(errors, "misfire.max")}
        onChange={(event) => set({ misfire: { ...form.misfire, max: event.currentTarget.value } })}
      />
      <NativeSelect
        style={{ gridColumn: "span 6" }}
        label="Undone work"
        description="Which runs are listed if they are not done."
        data={withCurrentValue(
          [
            { value: "every", label: "Every run" },
            { value: "latest", label: "None" },
            { value: "", label: "As the definition implies" },
          ],
          form.track,
        )}
        value={form.track}
        error={errorsAt(errors, "track")}
        onChange={(event) => set({ track: event.currentTarget.value })}
      />
      <PoolInput
        value={form.pool}
        error={errorsAt(errors, "pool")}
        onChange={(pool) => set({ pool })}
      />
      <Textarea
        style={{ gridColumn: "span 12" }}
        label="Metadata"
        description="A JSON object for your own use."
        autosize
        minRows={1}
        spellCheck={false}
        classNames={{ input: "mono" }}
        placeholder='{"ticket": "OPS-42"}'
        value={form.metadata}
        error={(form.metadata.trim() && jsonProblem(form.metadata)) || errorsAt(errors, "metadata")}
        onChange={(event) => set({ metadata: event.currentTarget.value })}
      />
    </div>
  );
}
