import { describe, expect, it } from "vitest";
import type { AttemptOut } from "../api/schema";
import { timingBreakdown } from "./phases";

type Timings = NonNullable<AttemptOut["timings"]>;

function attempt(timings: Partial<Timings>, more: Partial<AttemptOut> = {}): AttemptOut {
  return {
    number: 1,
    started_at: "2026-11-27T10:00:00Z",
    duration_ms: 1_000,
    http_status: null,
    error_kind: "timeout",
    error: "timed out",
    node: "alpha",
    response: null,
    timings: {
      dns_ms: null,
      connect_ms: null,
      tls_ms: null,
      first_byte_ms: null,
      total_ms: 1_000,
      ...timings,
    },
    ...more,
  };
}

function open(call: AttemptOut) {
  const course = timingBreakdown(call);
  return course?.parts.filter((part) => part.open);
}

describe("the phase in which a call was interrupted", () => {
  it("is the first byte where most of the time comes after the connection", () => {
    const call = attempt({ dns_ms: 2, connect_ms: 8, tls_ms: 20 });
    expect(open(call)).toEqual([{ phase: "first_byte_ms", start: 30, length: 970, open: true }]);
    expect(timingBreakdown(call)?.interruptedInUnknownPhase).toBe(false);
  });

  it("is the first byte on a reused connection", () => {
    expect(open(attempt({}, { error_kind: "connection" }))).toEqual([
      { phase: "first_byte_ms", start: 0, length: 1_000, open: true },
    ]);
  });

  it.each([
    ["dns_ms", { dns_ms: 999 }, 0],
    ["connect_ms", { dns_ms: 2, connect_ms: 997 }, 2],
    ["proxy_ms", { connect_ms: 2, proxy_ms: 997 }, 2],
    ["tls_ms", { dns_ms: 2, connect_ms: 8, tls_ms: 989 }, 10],
  ])("is %s where that fills the time to the end", (phase, timings, start) => {
    expect(open(attempt(timings))).toMatchObject([{ phase, start }]);
  });

  it("is the body where a first byte came", () => {
    expect(open(attempt({ connect_ms: 10, first_byte_ms: 90 }))).toEqual([
      { phase: "body", start: 100, length: 900, open: true },
    ]);
  });

  it.each([
    ["it waited for a connection", attempt({}, { sent: false })],
    ["the remaining time is ambiguous", attempt({ connect_ms: 700 })],
    ["it took no time", attempt({ total_ms: 0 })],
  ])("is unknown if %s", (_, call) => {
    expect(open(call)).toEqual([]);
    expect(timingBreakdown(call)?.interruptedInUnknownPhase).toBe(true);
  });
});

describe("a call that was not interrupted", () => {
  it("has no unfinished phase", () => {
    const call = attempt({ connect_ms: 10, first_byte_ms: 90 }, { error_kind: null });
    expect(open(call)).toEqual([]);
    expect(timingBreakdown(call)).toMatchObject({ interruptedInUnknownPhase: false, total: 1_000 });
    expect(timingBreakdown(call)?.parts.at(-1)).toMatchObject({ start: 100, length: 900 });
  });

  it("has none after an error response, and no breakdown without timings", () => {
    expect(open(attempt({ first_byte_ms: 900 }, { error_kind: "http_status" }))).toEqual([]);
    expect(timingBreakdown(attempt({}, { timings: null }))).toBeNull();
  });
});
