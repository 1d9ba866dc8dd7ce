import type { ComponentProblemOut } from "../api/schema";
import { ProblemPanel } from "./ProblemPanel";
import { useOpenIncident } from "./useOpenIncident";
import { useWarnings } from "./useWarnings";

/** A panel for each warning about a job or monitor, such as an unusual number. */
export function WarningPanels({ kind, name }: { kind: "job" | "monitor"; name: string }) {
  return useWarnings(kind)
    .filter((problem) => problem.name === name)
    .map((problem) => <WarningPanel key={problem.id} problem={problem} />);
}

function WarningPanel({ problem }: { problem: ComponentProblemOut }) {
  const { incident } = useOpenIncident(problem.id);
  return (
    <ProblemPanel
      label="Warning"
      tone="warn"
      headline={problem.cause}
      cause={problem.remedy}
      incident={incident}
      since={problem.since}
    />
  );
}
