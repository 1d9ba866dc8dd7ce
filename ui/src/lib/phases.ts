import type { AttemptOut } from "../api/schema";

/** The phases of an HTTP call, in order. `body` is the time after the first byte. */
export const PHASES = [
  "dns_ms",
  "connect_ms",
  "proxy_ms",
  "tls_ms",
  "first_byte_ms",
  "body",
] as const;
export type Phase = (typeof PHASES)[number];

export interface PhaseTiming {
  phase: Phase;
  /** Milliseconds from the beginning of the call. */
  start: number;
  /** The duration in milliseconds; `null` if the phase did not happen. */
  length: number | null;
  /** Whether the call timed out or lost its connection during this phase. */
  open: boolean;
}

export interface TimingBreakdown {
  parts: readonly PhaseTiming[];
  total: number;
  /** Whether the call timed out or lost its connection, but the timings do not show when. */
  interruptedInUnknownPhase: boolean;
}

const CONNECTION_PHASES = ["dns_ms", "connect_ms", "proxy_ms", "tls_ms"] as const;

/**
 * Splits an attempt's duration into phases; returns `null` if it has no timings.
 *
 * Connection phases are measured even when they fail. So if they account for nearly all the time,
 * the call failed in the last of them. If most of the time comes after them, it failed while
 * waiting for the first byte.
 */
export function timingBreakdown(attempt: AttemptOut): TimingBreakdown | null {
  const timings = attempt.timings;
  if (!timings) return null;
  const total = timings.total_ms ?? attempt.duration_ms;
  const connectionMs = CONNECTION_PHASES.reduce((sum, phase) => sum + (timings[phase] ?? 0), 0);
  const rest = Math.max(0, total - connectionMs);
  const interrupted = attempt.error_kind === "timeout" || attempt.error_kind === "connection";
  const failedPhase = interrupted ? interruptedPhase(attempt, rest, total) : null;
  let elapsed = 0;
  const parts = PHASES.map((phase) => {
    let length: number | null;
    if (phase === "body") {
      length = timings.first_byte_ms === null ? null : Math.max(0, rest - timings.first_byte_ms);
    } else {
      length = timings[phase] ?? null;
      if (phase === "first_byte_ms" && phase === failedPhase) length ??= rest;
    }
    const part = { phase, start: elapsed, length, open: phase === failedPhase };
    elapsed += length ?? 0;
    return part;
  });
  return { parts, total, interruptedInUnknownPhase: interrupted && failedPhase === null };
}

function interruptedPhase(attempt: AttemptOut, rest: number, total: number): Phase | null {
  const timings = attempt.timings;
  if (!timings || total <= 0) return null;
  if (timings.first_byte_ms !== null) return "body";
  // A call that was never sent has waited for a pooled connection, which is not measured.
  if (rest >= total / 2) return attempt.sent === false ? null : "first_byte_ms";
  if (rest > total / 10) return null;
  return CONNECTION_PHASES.findLast((phase) => timings[phase] != null) ?? null;
}
