import type { AttemptStep } from "../api/schema";

/** The requests of a redirected call, in order. */
export function Redirects({ steps }: { steps: readonly AttemptStep[] }) {
  return (
    <div style={{ marginBottom: 8 }}>
      <div className="dim">The call was redirected:</div>
      <ol style={{ margin: "4px 0 0", paddingLeft: 22, overflowWrap: "anywhere" }}>
        {steps.map((step, index) => (
          <li key={index}>
            <strong>{step.method}</strong> {step.url}{" "}
            <span className="num">
              {step.status === null ? "no response" : `HTTP ${step.status}`}
            </span>
          </li>
        ))}
      </ol>
    </div>
  );
}
