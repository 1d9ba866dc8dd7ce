import { isLosslessNumber, stringify } from "lossless-json";
import type { AuditEntryOut } from "../api/schema";

const VERBS: Record<string, string> = {
  create: "Created",
  update: "Updated",
  delete: "Deleted",
  pause: "Paused",
  confirm_pause: "Confirmed the long pause of",
  resume: "Resumed",
  skip: "Skipped a run of",
  unskip: "Undid a skip of",
  trigger: "Triggered",
  create_hook: "Created the trigger URL of",
  delete_hook: "Revoked the trigger URL of",
  try: "Tested",
  cancel: "Cancelled",
  purge: "Purged",
  retry: "Retried",
  backfill: "Backfilled",
  cancel_backfill: "Cancelled a backfill of",
  resume_backfill: "Resumed a backfill of",
  restore: "Restored",
  release: "Released",
  repair: "Repaired",
  mark: "Marked runs of",
  dismiss_undone: "Dismissed expired work of",
  revoke: "Revoked",
  rotate: "Rotated",
  recover: "Recovered",
  set: "Set",
  rekey: "Re-encrypted",
  reveal: "Revealed",
  join: "Joined",
  add: "Added",
  leave: "Removed",
  expire: "Pruned",
  create_batch: "Created",
  acknowledge: "Acknowledged",
  close: "Closed",
  invite: "Invited",
  remove: "Removed",
  reset: "Created a link for",
  set_password: "Set the password of",
  fail_sign_in: "Gave a wrong password for",
  lock_out: "Locked out",
  add_second_factor: "Added a second factor for",
  remove_second_factor: "Removed the second factor of",
  reset_second_factor: "Reset the second factor of",
  use_recovery_code: "Used a recovery code of",
  fail_code: "Gave a wrong code for",
  offer: "Offered a membership to",
  drain: "Drained",
};

const SUBJECTS: Record<string, string> = {
  signing: "signing key",
  audit: "audit log",
  jobs: "multiple jobs",
  owner: "file set",
  enrolment_token: "enrolment token",
};

/** The display label of an audit action, such as `Paused` for `job.pause`. */
export function actionLabel(action: string): string {
  if (action === "session.create") return "Signed in";
  if (action === "session.delete") return "Signed out";
  return VERBS[action.slice(action.indexOf(".") + 1)] ?? action;
}

/** The display label of an audit entry's subject type. */
export function subjectLabel(type: string): string {
  return SUBJECTS[type] ?? type;
}

/** Fewer similar entries than this keep their own rows. */
const MIN_GROUP_SIZE = 5;
const MAX_GROUP_GAP_MS = 10_000;

/**
 * Splits entries into rows. Consecutive entries in which one actor did the same thing in quick
 * succession, as in a bulk retry, share a row.
 */
export function groupEntries(entries: readonly AuditEntryOut[]): AuditEntryOut[][] {
  const keyOf = ({ action, actor, namespace, address }: AuditEntryOut) =>
    JSON.stringify([action, actor.id, actor.name, namespace, address]);
  const groups: AuditEntryOut[][] = [];
  for (const entry of entries) {
    const group = groups.at(-1);
    const newer = group?.at(-1);
    const similar =
      newer &&
      keyOf(newer) === keyOf(entry) &&
      Date.parse(newer.at) - Date.parse(entry.at) <= MAX_GROUP_GAP_MS;
    if (similar) group?.push(entry);
    else groups.push([entry]);
  }
  return groups.flatMap((group) =>
    group.length >= MIN_GROUP_SIZE ? [group] : group.map((entry) => [entry]),
  );
}

const NO_ROLE = { role: "none" };

/** The details of an entry. A retry changes nothing in the execution that it repeats. */
export function detailLines({ action, before, after }: AuditEntryOut): string[] {
  if (action === "person.update" || action === "person.remove") {
    // Each namespace gets an entry, which lacks the side on which the person has no role there.
    return changeLines(before ?? NO_ROLE, after ?? NO_ROLE);
  }
  if (action !== "execution.retry") return changeLines(before, after);
  return changeLines(null, after).map((line) => line.replace(/^execution:/, "new run:"));
}

/** One line per changed field, as `path: old → new`, with the API's field names. */
export function changeLines(before: unknown, after: unknown): string[] {
  const from = flatten(before);
  const to = flatten(after);
  const lines: string[] = [];
  for (const name of new Set([...from.keys(), ...to.keys()])) {
    const [oldValue, newValue] = [from.get(name), to.get(name)];
    if (oldValue === newValue) continue;
    const label = name ? `${name}: ` : "";
    if (oldValue === undefined) lines.push(`${label}${newValue}`);
    else if (newValue === undefined) {
      // Without an `after`, the entry only describes its subject; no field was removed.
      lines.push(
        after === null || after === undefined
          ? `${label}${oldValue}`
          : `${label}${oldValue} → none`,
      );
    } else lines.push(`${label}${oldValue} → ${newValue}`);
  }
  return lines;
}

/** Flattens a JSON value into a map from dotted path to text, omitting empty values. */
function flatten(
  value: unknown,
  path = "",
  fields = new Map<string, string>(),
): Map<string, string> {
  if (value === null || value === undefined || value === "") return fields;
  if (typeof value === "object" && !Array.isArray(value) && !isLosslessNumber(value)) {
    for (const [name, child] of Object.entries(value)) {
      flatten(child, path ? `${path}.${name}` : name, fields);
    }
    return fields;
  }
  const isScalarList =
    Array.isArray(value) &&
    value.every((item) => typeof item !== "object" || isLosslessNumber(item));
  if (isScalarList && value.length === 0) return fields;
  fields.set(
    path,
    isScalarList ? value.join(", ") : typeof value === "string" ? value : (stringify(value) ?? ""),
  );
  return fields;
}
