import { type ContactForm, contactForm, linksOf } from "../alerts/contact";
import type { MonitorIn, MonitorOut } from "../api/schema";
import type { Editor, Resource } from "../forms";
import { FLAG, LIST, NUMBER, plainFields, TEXT } from "../forms/plainFields";
import { fromCron } from "../lib/cron";
import { type Definition, jsonEqual } from "../lib/definition";
import { optionalNumber, optionalText } from "../lib/fields";
import { type JobForm, NEW_JOB, scheduleForm, scheduleFrom } from "../lib/form";
import { monitorPath } from "../lib/paths";
import { ADVANCED_SETTINGS } from "./advancedSettings";
import { MONITORS } from "./queries";

const MONITOR_READ_ONLY: Record<Exclude<keyof MonitorOut, keyof MonitorIn>, true> = {
  id: true,
  status: true,
  version: true,
  created_at: true,
  updated_at: true,
  health: true,
  condition: true,
  since: true,
  reason: true,
  error: true,
  failures_in_a_row: true,
  due_at: true,
  deadline_at: true,
  paused_until: true,
  last_report_at: true,
  last_duration_ms: true,
  runs: true,
  ping_url: true,
  ignored_fields: true,
  source: true,
  entry: true,
  no_result: true,
  missed_since: true,
  advice: true,
  warning: true,
};

/** Emptied text is sent as it is, because an omitted title would become that of the source's entry. */
const TEXT_OR_EMPTY = { ...TEXT, write: (input: string) => input.trim() };

/** The fields that map to one input each. The functions below convert only the others. */
const PLAIN_FIELDS = plainFields({
  title: TEXT_OR_EMPTY,
  description: TEXT_OR_EMPTY,
  tags: LIST,
  grace: TEXT,
  longest_run: TEXT,
  shortest_run: TEXT,
  stale_after: TEXT,
  failures: { ...NUMBER, blank: "1" },
  misses: { ...NUMBER, blank: "1" },
  mention: TEXT,
  parent: TEXT,
  failure_keywords: LIST,
  success_keywords: LIST,
  start_keywords: LIST,
  expect: LIST,
  usual: LIST,
  unmatched: TEXT,
  ignore_keywords: FLAG,
  post_only: FLAG,
  accept_unproven: FLAG,
  accept_status_1: FLAG,
  any_host: FLAG,
  resume_on_report: FLAG,
  ...ADVANCED_SETTINGS,
});

type PlainForm = typeof PLAIN_FIELDS.blank;

/** The monitor editor's state. Values stay raw text, so that incomplete input is not lost. */
export interface MonitorForm extends PlainForm, ContactForm {
  name: string;
  /** If empty, the name is used. */
  slug: string;
  /** Whether the monitor has a schedule. */
  scheduled: boolean;
  schedule: JobForm["schedule"];
  channels: string[];
  success_codes: string;
}

export const NEW_MONITOR: MonitorForm = {
  ...PLAIN_FIELDS.blank,
  ...contactForm({}),
  name: "",
  slug: "",
  scheduled: true,
  schedule: { ...NEW_JOB.schedule, kind: "cron", cron: "0 2 * * *" },
  channels: [],
  success_codes: "",
};

const ALWAYS_SHOWN = new Set(["name", "scheduled", "schedule", "grace"]);

/** Whether any of the inputs that a new monitor hides differs from its default. */
export function usesMoreOptions(form: MonitorForm): boolean {
  return (Object.keys(form) as (keyof MonitorForm)[]).some(
    (field) => !ALWAYS_SHOWN.has(field) && !jsonEqual(form[field], NEW_MONITOR[field]),
  );
}

/** The initial form values for an existing monitor. */
export function monitorToForm(monitor: MonitorOut): MonitorForm {
  const { schedule } = monitor;
  return {
    ...PLAIN_FIELDS.read(monitor),
    ...contactForm(monitor),
    name: monitor.name,
    slug: monitor.slug === monitor.name ? "" : monitor.slug,
    scheduled: schedule !== null,
    schedule: schedule
      ? scheduleForm(schedule, (cron) => fromCron(cron) !== null)
      : NEW_MONITOR.schedule,
    channels: monitor.channels ?? [],
    success_codes: monitor.success_codes.join(", "),
  };
}

/** Converts a form to a monitor definition. A field without a value gets the server's default. */
export function definitionOf(form: MonitorForm): Definition {
  return {
    ...PLAIN_FIELDS.write(form),
    name: form.name.trim(),
    slug: optionalText(form.slug) ?? form.name.trim(),
    schedule: form.scheduled ? scheduleFrom(form) : null,
    owner: optionalText(form.owner),
    links: linksOf(form),
    channels: form.channels.length ? form.channels : null,
    success_codes: form.success_codes.split(/[\s,]+/).flatMap((code) => optionalNumber(code) ?? []),
  };
}

export const MONITOR: Resource<MonitorForm, MonitorOut> = {
  noun: "monitor",
  path: "/monitors",
  queryKey: MONITORS,
  readOnly: Object.keys(MONITOR_READ_ONLY),
  toForm: monitorToForm,
  toBody: definitionOf,
  // Leaving it out would keep a parent that the user cannot see.
  removedByNull: ["parent"],
  page: monitorPath,
  // Pings by slug must not reach the duplicate, and lists show the title instead of the name.
  duplicate: ({ title }, name) => ({ slug: name, title: title && `${title.slice(0, 90)} (copy)` }),
  isPaused: (monitor) => monitor.status === "paused",
  refusal: ({ refusal }) => refusal("define"),
};

export type MonitorEditor = Editor<MonitorForm, MonitorOut>;
