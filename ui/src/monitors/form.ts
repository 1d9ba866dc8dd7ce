import { type ContactForm, contactForm, linksOf } from "../alerts/contact";
import type { MonitorIn, MonitorOut } from "../api/schema";
import type { Editor, Resource } from "../forms";
import { fromCron } from "../lib/cron";
import { jsonEqual } from "../lib/definition";
import { type JobForm, NEW_JOB, scheduleForm, scheduleFrom } from "../lib/form";
import { type AdvancedSetting, mapAdvancedSettings } from "./advancedSettings";
import { monitorPath } from "./paths";
import { MONITORS } from "./queries";
import type { UNMATCHED } from "./successCriteria";

const MONITOR_READ_ONLY: Record<Exclude<keyof MonitorOut, keyof MonitorIn>, true> = {
  id: true,
  status: true,
  version: true,
  created_at: true,
  updated_at: true,
  health: true,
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
  warning: true,
};

/** The monitor editor's state. Values stay raw text, so that incomplete input is not lost. */
export interface MonitorForm extends Record<AdvancedSetting, string> {
  name: string;
  /** If empty, the name is used. */
  slug: string;
  title: string;
  description: string;
  tags: string[];
  /** Whether the monitor has a schedule. */
  scheduled: boolean;
  schedule: JobForm["schedule"];
  grace: string;
  longest_run: string;
  stale_after: string;
  failures: string;
  misses: string;
  owner: string;
  mention: string;
  channels: string[];
  parent: string;
  links: ContactForm["links"];
  success_codes: string;
  shortest_run: string;
  failure_keywords: string[];
  success_keywords: string[];
  start_keywords: string[];
  unmatched: keyof typeof UNMATCHED | "";
  ignore_keywords: boolean;
  post_only: boolean;
  resume_on_report: boolean;
}

export const NEW_MONITOR: MonitorForm = {
  name: "",
  slug: "",
  title: "",
  description: "",
  tags: [],
  scheduled: true,
  schedule: { ...NEW_JOB.schedule, kind: "cron", cron: "0 2 * * *" },
  grace: "",
  longest_run: "",
  stale_after: "",
  failures: "1",
  misses: "1",
  owner: "",
  mention: "",
  channels: [],
  parent: "",
  links: [],
  ...mapAdvancedSettings(() => ""),
  success_codes: "",
  shortest_run: "",
  failure_keywords: [],
  success_keywords: [],
  start_keywords: [],
  unmatched: "",
  ignore_keywords: false,
  post_only: false,
  resume_on_report: false,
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
    name: monitor.name,
    slug: monitor.slug === monitor.name ? "" : monitor.slug,
    title: monitor.title,
    description: monitor.description,
    tags: [...monitor.tags],
    scheduled: schedule !== null,
    schedule: schedule
      ? scheduleForm(schedule, (cron) => fromCron(cron) !== null)
      : NEW_MONITOR.schedule,
    grace: monitor.grace ?? "",
    longest_run: monitor.longest_run ?? "",
    stale_after: monitor.stale_after ?? "",
    failures: String(monitor.failures),
    misses: String(monitor.misses),
    ...contactForm(monitor),
    mention: monitor.mention ?? "",
    channels: [...(monitor.channels ?? [])],
    parent: monitor.parent ?? "",
    ...mapAdvancedSettings((field) => String(monitor[field] ?? "")),
    success_codes: monitor.success_codes.join(", "),
    shortest_run: monitor.shortest_run ?? "",
    failure_keywords: monitor.failure_keywords,
    success_keywords: monitor.success_keywords,
    start_keywords: monitor.start_keywords,
    unmatched: monitor.unmatched ?? "",
    ignore_keywords: monitor.ignore_keywords,
    post_only: monitor.post_only,
    resume_on_report: monitor.resume_on_report,
  };
}

/** Converts a form to a monitor definition. `null` selects the server's default. */
export function definitionOf(form: MonitorForm): MonitorIn {
  return {
    name: form.name.trim(),
    slug: text(form.slug) ?? form.name.trim(),
    title: form.title.trim(),
    description: form.description.trim(),
    tags: form.tags,
    schedule: form.scheduled ? scheduleFrom(form) : null,
    grace: text(form.grace),
    longest_run: text(form.longest_run),
    stale_after: text(form.stale_after),
    failures: number(form.failures),
    misses: number(form.misses),
    owner: text(form.owner),
    mention: text(form.mention),
    channels: form.channels.length ? form.channels : null,
    parent: text(form.parent),
    links: linksOf(form),
    ...mapAdvancedSettings((field) => text(form[field])),
    max_reports: number(form.max_reports),
    success_codes: form.success_codes.split(/[\s,]+/).flatMap((code) => number(code) ?? []),
    shortest_run: text(form.shortest_run),
    failure_keywords: form.failure_keywords,
    success_keywords: form.success_keywords,
    start_keywords: form.start_keywords,
    unmatched: form.unmatched || null,
    ignore_keywords: form.ignore_keywords,
    post_only: form.post_only,
    resume_on_report: form.resume_on_report,
  };
}

function text(value: string): string | null {
  return value.trim() || null;
}

/** Parses a number input. Invalid text is returned as it is, for the server to reject. */
function number(value: string): number | null {
  const found = Number(value);
  return value.trim() ? (Number.isNaN(found) ? (value as unknown as number) : found) : null;
}

export const MONITOR: Resource<MonitorForm, MonitorOut> = {
  noun: "monitor",
  path: "/monitors",
  queryKey: MONITORS,
  readOnly: Object.keys(MONITOR_READ_ONLY),
  toForm: monitorToForm,
  toBody: definitionOf,
  page: monitorPath,
  // Pings by slug must not reach the duplicate, and lists show the title instead of the name.
  duplicate: ({ title }, name) => ({ slug: name, title: title && `${title.slice(0, 90)} (copy)` }),
  isPaused: (monitor) => monitor.status === "paused",
  refusal: ({ refusal }) => refusal("define"),
};

export type MonitorEditor = Editor<MonitorForm, MonitorOut>;
