import { forBrowser } from "../lib/browserAdvice";
import { capitalize } from "../lib/text";
import type { Problem } from "./schema";

/** A failed API request. `status` is 0 if no response arrived. */
export class ApiError extends Error {
  readonly status: number;
  readonly code: string;
  readonly fields: readonly { field: string; message: string; code: string }[];

  constructor(status: number, problem: Partial<Problem> | undefined) {
    super(problem?.detail || problem?.title || defaultMessage(status));
    this.name = "ApiError";
    this.status = status;
    this.code = problem?.code ?? (status === 0 ? "unreachable" : "unknown");
    this.fields = problem?.errors ?? [];
  }

  /** Whether no response arrived, because the server or the network is down. */
  get unreachable(): boolean {
    return this.status === 0;
  }
}

function defaultMessage(status: number): string {
  if (status === 0) return "Cannot reach the server. Check your connection and try again.";
  return `The server returned HTTP ${status}.`;
}

/**
 * Whether the error is a 404. Such queries are not refetched, because the "not found" page would
 * flicker each time.
 */
export function isMissing(error: unknown): boolean {
  return error instanceof ApiError && error.status === 404;
}

/** Whether the error is a 403. */
export function isDenied(error: unknown): boolean {
  return error instanceof ApiError && error.status === 403;
}

/** The message of any thrown value. */
export function messageOf(error: unknown): string {
  return forBrowser(error instanceof Error ? error.message : String(error));
}

/** The message of an error for a form with one input, without the name of the field. */
export function inputMessageOf(error: unknown): string {
  return capitalize((error instanceof ApiError && error.fields[0]?.message) || messageOf(error));
}
