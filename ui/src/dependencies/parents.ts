import type { ExecutionOut, JobOut } from "../api/schema";

type Parent = NonNullable<JobOut["after"]>[number];

/** A parent as the editor and the command line write it: `load`, `monitor:feed`, `missed:feed`. */
export function parentToText(parent: Parent): string {
  if (typeof parent === "string") return parent;
  return `${parent.on === "missed" ? "missed" : "monitor"}:${parent.monitor}`;
}

export function parentFromText(text: string): Parent {
  const [, prefix, monitor = ""] = /^(monitor|missed):\s*(?!\s)(.*)$/.exec(text.trim()) ?? [];
  if (!prefix) return text.trim();
  return { monitor, on: prefix === "missed" ? "missed" : "succeeded" };
}

/** Whether this is what the server sends instead of a name that the user may not know. */
export function isUnseen(name: string): boolean {
  return /^(a parent|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})$/.test(name);
}

export function awaitsParents(execution: Pick<ExecutionOut, "state" | "reason">): boolean {
  return execution.state === "pending" && execution.reason === "upstream";
}

/** The names of the parents that a run still needs, such as `load-eu, load-us`. */
export function unmetNames(execution: Pick<ExecutionOut, "parents">): string {
  const unmet = execution.parents?.filter((parent) => !parent.met) ?? [];
  return unmet.map((parent) => parent.name).join(", ") || "its parents";
}

/** Whether a job's health is labelled `Waiting for NAME`. */
export function isHeldUp(
  health: string | null | undefined,
  condition: { waits_for_parent: boolean } | null | undefined,
): boolean {
  return health === "late" && Boolean(condition?.waits_for_parent);
}
