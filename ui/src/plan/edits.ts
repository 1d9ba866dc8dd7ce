import { isNumber, LosslessNumber } from "lossless-json";
import type { Definition } from "../lib/definition";
import { allZones } from "../lib/prefs";

/** A change that can be applied to many jobs or monitors at once. */
export interface Edit {
  label: string;
  /** The values that the user enters, each with an example or a list of choices. */
  inputs: readonly {
    label: string;
    example: string;
    choices?: readonly string[];
    isDuration?: boolean;
  }[];
  change: (job: Definition, first: string, second: string) => Definition;
  /** Why the change does not apply to a job, if it does not. */
  refusal?: (job: Definition) => string | undefined;
}

const objectAt = (job: Definition, name: string) => (job[name] ?? {}) as Definition;
const listAt = (item: Definition, name: string) => (item[name] ?? []) as string[];

/** Merges `change` into a nested object. */
function mergeInto(job: Definition, name: string, change: Definition): Definition {
  return { ...job, [name]: { ...objectAt(job, name), ...change } };
}

function fieldEdit(label: string, path: string, example: string | readonly string[]): Edit {
  const [name, inner] = path.split(".") as [string, string?];
  const shown = typeof example === "string" ? { example } : { example: "", choices: example };
  return {
    label,
    inputs: [{ label: "New value", ...shown }],
    change: (job, text) => {
      const value = isNumber(text) ? new LosslessNumber(text) : text;
      return inner ? mergeInto(job, name, { [inner]: value }) : { ...job, [name]: value };
    },
  };
}

function durationEdit(label: string, path: string, example: string): Edit {
  return {
    ...fieldEdit(label, path, example),
    inputs: [{ label: "New value", example, isDuration: true }],
  };
}

function setHeader(job: Definition, name: string, value?: string): Definition {
  const others = Object.entries(objectAt(objectAt(job, "target"), "headers")).filter(
    ([other]) => other.toLowerCase() !== name.toLowerCase(),
  );
  const headers = Object.fromEntries(value === undefined ? others : [...others, [name, value]]);
  return mergeInto(job, "target", { headers });
}

const NO_KIND = { cron: undefined, oncalendar: undefined, every: undefined, at: undefined };
const TAG = [{ label: "Tag", example: "reports" }];
const HEADER = { label: "Header", example: "X-Team" };

const SCHEDULE_EDITS: readonly Edit[] = [
  {
    label: "Cron expression",
    inputs: [{ label: "New value", example: "0 3 * * *" }],
    change: (item, cron) => mergeInto(item, "schedule", { ...NO_KIND, anchor: undefined, cron }),
  },
  {
    label: "Interval",
    inputs: [{ label: "New value", example: "15m", isDuration: true }],
    change: (item, every) => mergeInto(item, "schedule", { ...NO_KIND, every }),
  },
  {
    label: "Time zone",
    inputs: [{ label: "New value", example: "", choices: allZones() }],
    change: (item, timezone) => (item.schedule ? mergeInto(item, "schedule", { timezone }) : item),
  },
];

const TAG_EDITS: readonly Edit[] = [
  {
    label: "Add a tag",
    inputs: TAG,
    change: (item, tag) => ({ ...item, tags: [...new Set([...listAt(item, "tags"), tag])] }),
  },
  {
    label: "Remove a tag",
    inputs: TAG,
    change: (item, tag) => ({
      ...item,
      tags: listAt(item, "tags").filter((other) => other !== tag),
    }),
  },
];

const hasTarget = (job: Definition, kind: string) => kind in objectAt(job, "target");

const HTTP_EDITS: readonly Edit[] = [
  {
    label: "Part of the URL",
    inputs: [
      { label: "Find", example: "old.example.com" },
      { label: "Replace with", example: "new.example.com" },
    ],
    change: (job, search, replacement) =>
      mergeInto(job, "target", {
        url: String(objectAt(job, "target").url).replace(search, () => replacement),
      }),
  },
  fieldEdit("Method", "target.method", ["POST", "GET", "PUT", "PATCH", "DELETE"]),
  {
    label: "Set a header",
    inputs: [HEADER, { label: "Value", example: "ops" }],
    change: setHeader,
  },
  { label: "Remove a header", inputs: [HEADER], change: (job, name) => setHeader(job, name) },
];

export const EDITS: readonly [Edit, ...Edit[]] = [
  {
    ...durationEdit("Timeout", "target.timeout", "2m"),
    refusal: (job) => (hasTarget(job, "log") ? "This job's target has no timeout." : undefined),
  },
  ...HTTP_EDITS.map((edit) => ({
    ...edit,
    refusal: (job: Definition) => (hasTarget(job, "url") ? undefined : "This job calls no URL."),
  })),
  ...SCHEDULE_EDITS,
  durationEdit("Jitter", "schedule.jitter", "5m"),
  fieldEdit("Maximum attempts", "retry.max_attempts", "5"),
  durationEdit("Initial retry delay", "retry.initial", "30s"),
  fieldEdit("Misfire policy", "misfire.policy", ["latest", "all", "skip"]),
  fieldEdit("Overlap", "overlap", ["allow", "skip", "queue", "replace"]),
  fieldEdit("Delivery", "delivery", ["at_least_once", "at_most_once"]),
  ...TAG_EDITS,
];

const CHANNEL = [{ label: "Channel", example: "ops" }];

export const MONITOR_EDITS: readonly [Edit, ...Edit[]] = [
  durationEdit("Grace period", "grace", "15m"),
  durationEdit("Maximum duration", "longest_run", "2h"),
  fieldEdit("Failure threshold", "failures", "3"),
  fieldEdit("Missed run threshold", "misses", "2"),
  ...SCHEDULE_EDITS,
  {
    label: "Owner",
    inputs: [{ label: "New value", example: "ops@example.com" }],
    change: (monitor, owner) => ({ ...monitor, owner }),
  },
  {
    label: "Add a channel",
    inputs: CHANNEL,
    change: (monitor, name) => ({
      ...monitor,
      channels: [...new Set([...listAt(monitor, "channels"), name])],
    }),
  },
  { label: "Remove a channel", inputs: CHANNEL, change: removeChannel },
  ...TAG_EDITS,
];

/** Without its last channel, a monitor follows the rules again. An empty list would mute it. */
function removeChannel(monitor: Definition, name: string): Definition {
  if (!listAt(monitor, "channels").includes(name)) return monitor;
  const channels = listAt(monitor, "channels").filter((other) => other !== name);
  return { ...monitor, channels: channels.length > 0 ? channels : undefined };
}
