import { useDebouncedValue } from "@mantine/hooks";
import { useQuery } from "@tanstack/react-query";
import { ApiError, messageOf } from "../api/problem";
import { Panel } from "../components/Panel";
import type { Definition } from "../lib/definition";
import { formatJson } from "../lib/fields";
import { Findings } from "./Findings";
import { rehearsalQuery } from "./queries";

/**
 * Simulates how saving the form would change the runs. `saved` is the stored job's name, if any.
 */
export function JobRehearsal({
  definition,
  saved,
}: {
  definition: Definition;
  saved: string | null;
}) {
  const { url } = definition.target as Definition;
  // Send only the fields that affect run times, the parameters that the URL may use, and the tags
  // for authorization. The other fields may still be incomplete.
  const text = formatJson({
    name: saved ?? (definition.name || "new-job"),
    schedule: definition.schedule,
    target: url ? { url } : { log: "-" },
    params: definition.params,
    after: definition.after,
    wait: definition.wait,
    overlap: definition.overlap,
    // The default overlap follows from these.
    track: definition.track,
    delivery: definition.delivery,
    misfire: { policy: (definition.misfire as Definition | undefined)?.policy },
    tags: definition.tags,
  });
  const [settled] = useDebouncedValue(text, 500);
  const { data, error, isPlaceholderData } = useQuery(rehearsalQuery([JSON.parse(settled)]));
  const stale = settled !== text || isPlaceholderData;
  const field = error instanceof ApiError && error.fields[0]?.field.replace("jobs.0.", "");
  return (
    <Panel title="Next 12 months" aside={stale ? "Simulating…" : undefined}>
      {error ? (
        <span className="dim">
          {field
            ? `Fix ${field.startsWith("schedule.") ? "the schedule" : field === "target.url" ? "the URL" : field} to see the simulation.`
            : messageOf(error)}
        </span>
      ) : !data ? (
        <span className="dim">…</span>
      ) : saved === null && data.jobs.new === 0 ? (
        <span className="dim">Enter a unique name to see the simulation.</span>
      ) : (
        // That the job is new, and what its schedule is, the editor says already.
        <Findings
          rehearsal={{ ...data, findings: data.findings.filter(({ kind }) => kind !== "new") }}
        />
      )}
    </Panel>
  );
}
