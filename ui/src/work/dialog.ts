import type { ExecutionOut, MarkIn } from "../api/schema";
import type { Entry } from "./entries";
import type { Named, Subject } from "./requests";

export interface RunRequest {
  job: Named;
  /** The scheduled time that the user has picked. With `repeat`, that is preselected. */
  time?: string;
  /** An earlier run, which can be repeated, and whose parameters replace the defaults. */
  repeat?: ExecutionOut;
}

export interface RepairRequest {
  /** The jobs whose chains are searched, or a request that finds them. */
  jobs: readonly Named[] | (() => Promise<readonly Named[]>);
  /** Further periods to offer, which are not preselected for that. */
  also?: readonly Entry[];
  /** The period that the user has picked. Only its time is preselected. */
  picked?: Entry;
  /** Whether the user has chosen to run the times that a pause has left owed. */
  owed?: boolean;
  /** Why the dialog has opened by itself. */
  reason?: string;
}

export interface MarkRequest {
  /** With several, the dialog goes through them. */
  subjects: readonly Subject[];
  /** The ids or times of the periods to preselect, or a request that finds them. */
  periods?: string[] | (() => Promise<string[]>);
  /** Whether to preselect the times that a pause has left owed. */
  owed?: boolean;
  status?: MarkIn["status"];
  /** Why the dialog has opened by itself. */
  reason?: string;
}

export type WorkRequest =
  | ({ action: "run" } & RunRequest)
  | ({ action: "repair" } & RepairRequest)
  | ({ action: "mark" } & MarkRequest)
  // The undone work of many jobs, which the dialog selects by tag, name and time.
  | { action: "repair" | "mark"; many: true };

let show: (request: WorkRequest) => void = () => {};

export function handleWorkRequests(handler: typeof show): void {
  show = handler;
}

/** Opens the dialog of Run, Repair or Mark, in place of the one that is open. */
export function openWorkDialog(request: WorkRequest): void {
  show(request);
}

/** An action that succeeds removes its button, and the focus needs another place. */
export function focusPage(): void {
  document.getElementById("content")?.focus({ preventScroll: true });
}
