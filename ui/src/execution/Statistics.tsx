import type { ExecutionOut } from "../api/schema";
import { ErrorKindLabel } from "../components/AttemptView";
import { Figure } from "../components/Panel";
import { useNow } from "../components/Time";
import { triggerLabel } from "../lib/labels";
import { capitalize } from "../lib/text";
import { formatMillis } from "../lib/time";

/** The key figures of an execution, also while it runs. */
export function Statistics({ execution }: { execution: ExecutionOut }) {
  const live = execution.finished_at === null;
  const latest = execution.latest_attempt;
  const startedAt = Date.parse(execution.started_at ?? latest?.started_at ?? "");
  const started = !Number.isNaN(startedAt);
  const delay =
    execution.lateness_ms ?? (started ? Math.max(0, startedAt - Date.parse(execution.due)) : null);
  const failure = !execution.open_attempt && execution.error_kind;
  return (
    <section className="panel" aria-label="Statistics">
      <div className="figures execution-figures">
        <Figure
          label="Result"
          value={latest?.result ? capitalize(latest.result) : "–"}
          note={failure ? <ErrorKindLabel kind={failure} /> : undefined}
        />
        <Figure label="Host" value={latest?.host ?? "–"} />
        <Figure label="Trigger" value={triggerLabel(execution)} />
        <Figure label="Start delay" value={delay === null ? "–" : formatMillis(delay)} />
        <Figure
          label="Duration"
          value={
            live && started ? <Elapsed since={startedAt} /> : formatMillis(execution.duration_ms)
          }
          note={live && started ? "so far" : "including retries"}
        />
        <Figure label={live ? "Finished attempts" : "Attempts"} value={execution.attempt_count} />
      </div>
    </section>
  );
}

function Elapsed({ since }: { since: number }) {
  const seconds = Math.max(1, Math.round((useNow() - since) / 1_000));
  return formatMillis(seconds * 1_000);
}
