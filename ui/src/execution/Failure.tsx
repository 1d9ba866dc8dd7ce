import type { ExecutionOut } from "../api/schema";
import { ErrorExplanation } from "../components/AttemptView";
import { splitRefusal } from "../lib/advice";
import { describeRetry } from "../lib/labels";
import { RestartAdvice } from "../runners/RestartAdvice";

const LINES = 5;

/** Why the last attempt failed: its cause, its host and the lines of output that explain it. */
export function Failure({ execution }: { execution: ExecutionOut }) {
  const last = execution.attempts.at(-1);
  if (!last?.error_kind || execution.state === "succeeded") return null;
  // While a retry is running, `latest_attempt` describes the retry instead of the failure.
  const latest = execution.open_attempt ? undefined : execution.latest_attempt;
  const excerpt = latest && execution.output_excerpt;
  const lines = excerpt?.text.split("\n").filter((line) => line.trim()) ?? [];
  const shown = (excerpt?.is_end ? lines.slice(-LINES) : lines.slice(0, LINES)).join("\n");
  return (
    <section aria-label="Failure">
      <ErrorExplanation
        kind={last.error_kind}
        status={last.http_status}
        target={execution.latest_attempt?.kind}
        retryNote={describeRetry(execution.state)}
      >
        {latest?.host && <span className="wrap"> on {latest.host}</span>}
        {latest?.cause && <div className="failure-cause wrap">{latest.cause}</div>}
        <RestartAdvice message={last.error} />
        {shown && shown !== latest?.cause && !splitRefusal(last.error) && (
          <pre className="code wrap failure-lines" data-end={excerpt?.is_end || undefined}>
            <span>{shown}</span>
          </pre>
        )}
      </ErrorExplanation>
    </section>
  );
}
