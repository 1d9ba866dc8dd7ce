import type { AttemptOut } from "../api/schema";
import { type Phase, type PhaseTiming, timingBreakdown } from "../lib/phases";
import { formatMillis } from "../lib/time";

const PHASE_STYLES: Record<Phase, { label: string; fill: string }> = {
  dns_ms: { label: "DNS", fill: "#8e7cc3" },
  connect_ms: { label: "Connect", fill: "#d08a3c" },
  proxy_ms: { label: "Proxy", fill: "#8a8f3c" },
  tls_ms: { label: "TLS", fill: "#b56aa3" },
  first_byte_ms: { label: "First byte", fill: "#4a8fd0" },
  body: { label: "Body", fill: "#4e9f74" },
};

/** A waterfall chart of an attempt's phases. The phase in which the call failed is hatched. */
export function Waterfall({ attempt, scale }: { attempt: AttemptOut; scale?: number }) {
  const breakdown = timingBreakdown(attempt);
  if (!breakdown) return null;
  const scaleMs = Math.max(scale ?? breakdown.total, 0.001);
  // Omit the proxy row unless the call used a proxy.
  const parts = breakdown.parts.filter((part) => part.phase !== "proxy_ms" || part.length !== null);
  const interrupted = parts.find((part) => part.open);
  const end =
    attempt.error_kind === "timeout" ? "until the timeout" : "until the connection failed";
  return (
    <div className="waterfall">
      {parts.map((part) => (
        <Row key={part.phase} part={part} scaleMs={scaleMs} />
      ))}
      <strong>Total</strong>
      <span />
      <strong className="right num">{formatMillis(breakdown.total)}</strong>
      {interrupted && (
        <span className="caption dim">
          {PHASE_STYLES[interrupted.phase].label}: waited {end}
        </span>
      )}
      {breakdown.interruptedInUnknownPhase && (
        <span className="caption dim">No timing details {end}.</span>
      )}
    </div>
  );
}

function Row({ part, scaleMs }: { part: PhaseTiming; scaleMs: number }) {
  const { label, fill } = PHASE_STYLES[part.phase];
  const percent = (value: number) => `${Math.min(100, (value / scaleMs) * 100)}%`;
  const dim = part.length === null ? " dim" : "";
  return (
    <>
      <span className={dim.trim()}>{label}</span>
      <span className="track">
        {part.length !== null && (
          <i
            className={part.open ? "open" : undefined}
            style={{
              left: percent(part.start),
              width: percent(part.length),
              [part.open ? "color" : "background"]: fill,
            }}
          />
        )}
      </span>
      <span className={`right num${dim}`}>{formatMillis(part.length)}</span>
    </>
  );
}
