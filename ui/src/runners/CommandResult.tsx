import { ScrollX } from "../components/ScrollX";
import { formatMillis } from "../lib/time";
import { formatMemory } from "./memory";

interface Outcome {
  status?: string;
  host?: string;
  reason_text?: string;
  error?: string;
  exit_code?: number;
  signal?: string;
  cpu_ms?: number;
  peak_memory_bytes?: number;
}

/** The details of an attempt that this component displays. */
export const COMMAND_DETAILS = new Set([
  "worker",
  "host",
  "warning",
  "runners",
  "exit_code",
  "signal",
  "cpu_ms",
  "peak_memory_bytes",
]);

/** How a command ended on each of its runners. */
export function CommandResult({ details }: { details: Record<string, unknown> }) {
  const outcomes = (details.runners ?? { [String(details.worker)]: details }) as Record<
    string,
    Outcome
  >;
  return (
    <ScrollX label="Runners">
      <table className="table">
        <thead>
          <tr>
            <th>Runner</th>
            <th>Result</th>
            <th className="right">CPU time</th>
            <th className="right">Peak memory</th>
          </tr>
        </thead>
        <tbody>
          {Object.entries(outcomes).map(([name, outcome]) => (
            <tr key={name}>
              <td>
                {name} {outcome.host !== name && <span className="dim">{outcome.host}</span>}
              </td>
              <td className={outcome.status === "failed" ? "tone-bad" : undefined}>
                {describe(outcome)}
              </td>
              <td className="right num">
                {outcome.cpu_ms === undefined ? "" : formatMillis(outcome.cpu_ms)}
              </td>
              <td className="right num nowrap">
                {outcome.peak_memory_bytes !== undefined && formatMemory(outcome.peak_memory_bytes)}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </ScrollX>
  );
}

function describe({ error, signal, exit_code, status, reason_text }: Outcome): string {
  if (reason_text) return `${status}: ${reason_text}`;
  if (error) return error;
  if (signal) return `killed by ${signal}`;
  return exit_code === undefined ? (status ?? "no exit status") : `exit status ${exit_code}`;
}
