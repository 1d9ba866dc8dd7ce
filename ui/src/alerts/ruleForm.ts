import type { AlertType, RuleIn, RuleOut, ScopeOut, Severity } from "../api/schema";
import type { Resource } from "../forms";
import { abbreviateList, joinList, MATCH_ALL, scopeFrom } from "./scope";

export const ALERT_TYPES: Readonly<RuleOut["on"]> = [
  "failed",
  "missed",
  "late",
  "overrun",
  "stale",
  "never_reported",
  "silent",
  "unproven",
];

/** The state of the rule form. Numbers and durations stay text, which the server validates. */
export interface RuleForm {
  name: string;
  when: ScopeOut;
  on: RuleOut["on"];
  failures: string;
  late: string;
  longest_run: string;
  skipped_percent: string;
  failed_percent: string;
  severity: Severity | "";
  recipients: "default" | "these" | "nobody";
  channels: string[];
  recovered: boolean;
  remind: string;
  escalate_after: string;
  escalate_to: string[];
  pause_after: string;
  position: number;
  enabled: boolean;
}

export const NEW_RULE: RuleForm = {
  name: "",
  when: MATCH_ALL,
  on: [],
  failures: "1",
  late: "",
  longest_run: "",
  skipped_percent: "",
  failed_percent: "",
  severity: "",
  recipients: "default",
  channels: [],
  recovered: true,
  remind: "",
  escalate_after: "",
  escalate_to: [],
  pause_after: "",
  position: 0,
  enabled: true,
};

export function ruleFormOf(rule: RuleOut): RuleForm {
  const { channels, escalate } = rule;
  return {
    name: rule.name,
    when: rule.when,
    on: rule.on,
    failures: String(rule.failures),
    late: rule.late ?? "",
    longest_run: rule.longest_run ?? "",
    skipped_percent: String(rule.skipped_percent ?? ""),
    failed_percent: String(rule.failed_percent ?? ""),
    severity: rule.severity ?? "",
    recipients: channels === null ? "default" : channels.length ? "these" : "nobody",
    channels: channels ?? [],
    recovered: rule.recovered,
    remind: rule.remind ?? "",
    escalate_after: escalate?.after ?? "",
    escalate_to: escalate?.channels ?? [],
    pause_after: rule.pause_after === null ? "" : String(rule.pause_after),
    position: rule.position,
    enabled: rule.enabled,
  };
}

export function ruleFrom(form: RuleForm): RuleIn {
  const escalates = form.escalate_after.trim() !== "" || form.escalate_to.length > 0;
  return {
    name: form.name.trim(),
    when: scopeFrom(form.when),
    on: form.on.length ? form.on : null,
    failures: number(form.failures),
    late: form.late.trim() || null,
    longest_run: form.longest_run.trim() || null,
    skipped_percent: number(form.skipped_percent),
    failed_percent: number(form.failed_percent),
    severity: form.severity || null,
    channels:
      form.recipients === "default" ? null : form.recipients === "nobody" ? [] : form.channels,
    recovered: form.recovered,
    remind: form.remind.trim() || null,
    escalate: escalates ? { after: form.escalate_after.trim(), channels: form.escalate_to } : null,
    pause_after: number(form.pause_after),
    position: form.position,
    enabled: form.enabled,
  };
}

export const RULE: Resource<RuleForm, RuleOut> = {
  noun: "rule",
  path: "/rules",
  queryKey: "rules",
  readOnly: ["notifies", "escalates_to", "notes"],
  toForm: ruleFormOf,
  toBody: ruleFrom,
  deletion: "The rules below it will apply instead. This cannot be undone.",
};

/** Parses an integer. Invalid text is passed on, so that the server returns its error. */
function number(text: string): number | null {
  const trimmed = text.trim();
  if (!trimmed) return null;
  return /^\d{1,9}$/.test(trimmed) ? Number(trimmed) : (trimmed as unknown as number);
}

const SEVERITY_SUFFIX: Record<Severity, string> = {
  critical: ", as critical",
  warning: ", as a warning",
  info: ", as info",
};

/** Describes a rule's effect as a list of sentences. */
export function describeRule(form: RuleForm): string[] {
  if (form.recipients === "nobody" || (form.recipients === "these" && !form.channels.length)) {
    return ["Notifies nobody.", ...describeAutoPause(form)];
  }
  const recipientText =
    form.recipients === "default" ? "the default channels" : abbreviateList(form.channels);
  const when =
    Number(form.failures) > 1 ? `after ${form.failures} consecutive failures` : "immediately";
  const severity = form.severity && SEVERITY_SUFFIX[form.severity];
  const sentences = [`Notifies ${recipientText} ${when}${severity}.`];
  if (form.on.length)
    sentences.push(`Only when a job or monitor ${joinList(form.on.map(alertTypeVerb), "or")}.`);
  const limits = [
    ...(form.late ? [`starts more than ${form.late} late`] : []),
    ...(form.longest_run ? [`takes longer than ${form.longest_run}`] : []),
    ...(form.skipped_percent ? [`skips more than ${form.skipped_percent}% of its runs`] : []),
  ];
  if (limits.length) sentences.push(`Also alerts when a job ${joinList(limits, "or")}.`);
  const share = Number(form.failed_percent || (Number(form.failures) > 1 ? 40 : 100));
  if (share < 100) sentences.push(`Warns when more than ${share}% of the last 20 runs fail.`);
  const escalationSteps = [
    ...(form.remind ? [`reminds every ${form.remind}`] : []),
    ...(form.escalate_to.length && form.escalate_after
      ? [`escalates to ${abbreviateList(form.escalate_to)} after ${form.escalate_after}`]
      : []),
  ];
  if (escalationSteps.length) sentences.push(`Until acknowledged: ${escalationSteps.join(", ")}.`);
  if (!form.recovered) sentences.push("Does not notify on recovery.");
  return [...sentences, ...describeAutoPause(form)];
}

function describeAutoPause({ pause_after: after }: RuleForm): string[] {
  return after ? [`Pauses a job after ${after} consecutive failures.`] : [];
}

/** The form's option for each alert type, and its verb in the rule's description. */
export const ALERT_TYPE_OPTIONS: Record<AlertType, { label: string; verb: string }> = {
  failed: { label: "Failed", verb: "fails" },
  never_reported: { label: "Never reported", verb: "has never reported" },
  missed: { label: "Missed", verb: "misses a run" },
  late: { label: "Late", verb: "is late" },
  overrun: { label: "Running too long", verb: "runs too long" },
  stale: { label: "No heartbeat", verb: "sends no heartbeat" },
  silent: { label: "No report after outage", verb: "has no report after an outage" },
  unproven: { label: "No proven success", verb: "has no proven success" },
  unavailable: { label: "Not working", verb: "needs action" },
  degraded: { label: "Too many runs fail", verb: "needs attention" },
};

const alertTypeVerb = (trouble: AlertType) => ALERT_TYPE_OPTIONS[trouble]?.verb ?? trouble;

/** Sorts rules in evaluation order: by position, then by name. */
export function sortByPosition(rules: readonly RuleOut[]): RuleOut[] {
  return rules.toSorted((a, b) => a.position - b.position || (a.name < b.name ? -1 : 1));
}

/**
 * Moves a rule up or down, and returns the rules whose position changes with their new positions.
 */
export function positionsAfterMove(
  rules: readonly RuleOut[],
  index: number,
  by: -1 | 1,
): { rule: RuleOut; position: number }[] {
  const order = [...rules];
  const [taken] = order.splice(index, 1);
  if (!taken) return [];
  order.splice(index + by, 0, taken);
  return order
    .map((rule, position) => ({ rule, position }))
    .filter(({ rule, position }) => rule.position !== position);
}

/** 2 if a rule names tags or names, 1 if it names only kinds, and 0 if it matches everything. */
function specificity({ kinds, names, tags }: ScopeOut): number {
  if (tags.length || (names.length && !names.includes("*"))) return 2;
  return kinds.length ? 1 : 0;
}

/** Returns the rules that a new one must precede: the first more general one, and those after it. */
export function rulesAfterNew(rules: readonly RuleOut[], when: ScopeOut): RuleOut[] {
  const order = sortByPosition(rules);
  const index = order.findIndex(
    (rule) => rule.enabled && specificity(rule.when) < specificity(when),
  );
  return index < 0 ? [] : order.slice(index);
}

/** Replaces the channels that a form shares with the stored rule by those that really get alerts. */
export function asRouted(form: RuleForm, stored: RuleOut | undefined): RuleForm {
  if (!stored) return form;
  const { channels, escalate_to } = ruleFormOf(stored);
  return {
    ...form,
    channels:
      form.channels.join() === channels.join() && channels.length ? stored.notifies : form.channels,
    escalate_to:
      form.escalate_to.join() === escalate_to.join() ? stored.escalates_to : form.escalate_to,
  };
}
