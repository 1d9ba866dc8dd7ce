import { Link } from "react-router";
import type { ExecutionOut } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { Panel, SkeletonLines } from "../components/Panel";
import { ClockTime } from "../components/Time";
import { OutputViewer } from "../execution/Output";
import { useOutput } from "../execution/useOutput";
import { periodOf } from "../lib/runs";
import { capitalize } from "../lib/text";
import "../execution/execution.css";

/** What a command printed in its latest run, live while that runs. */
export default function LastOutput({ run }: { run: ExecutionOut }) {
  const { data, error, refetch } = useOutput(run.id);
  const warning = run.latest_attempt?.warning;
  return (
    <Panel
      title="Last output"
      aside={
        <Link className="link" to={`/executions/${run.id}`}>
          Run of <ClockTime at={periodOf(run)} />
        </Link>
      }
    >
      {warning && (
        <div className="note warn" style={{ marginBottom: 8 }}>
          {capitalize(warning)}
        </div>
      )}
      {error && <ErrorNote error={error} retry={() => void refetch()} />}
      {data?.sections.length ? (
        <div className="last-output">
          <OutputViewer execution={run} sections={data.sections} />
        </div>
      ) : data ? (
        <div className="dim">{data.live ? "No output yet." : "This run has no output."}</div>
      ) : (
        !error && <SkeletonLines count={2} />
      )}
    </Panel>
  );
}
