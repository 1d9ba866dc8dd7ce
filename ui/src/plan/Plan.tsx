import { Button } from "@mantine/core";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { stringify } from "lossless-json";
import { useMemo } from "react";
import { queryKeys } from "../api/queries";
import type { StepOut } from "../api/schema";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { Guarded } from "../components/Guarded";
import { Panel, SkeletonLines } from "../components/Panel";
import { forBrowser } from "../lib/browserAdvice";
import { READ_ONLY } from "../lib/definition";
import { count } from "../lib/text";
import { MONITORS } from "../monitors/queries";
import { Findings } from "../rehearsal/Findings";
import { MAX_REHEARSED_JOBS, rehearsalQuery } from "../rehearsal/queries";
import { applyPlan, isChange, keyOf, type Proposal } from "./requests";

/** Forms watch this mutation key to disable themselves while a plan is applied. */
export const APPLY_MUTATION_KEY = ["apply"];

const MAX_ROWS = 200;
const ACTIONS = [
  { action: "refuse", tone: "bad", planned: "refused", done: "refused" },
  { action: "update", tone: "warn", planned: "to update", done: "updated" },
  { action: "create", tone: "good", planned: "to create", done: "created" },
  { action: "keep", tone: "quiet", planned: "unchanged", done: "unchanged" },
] as const;

/** Shows the server's plan and its effect on scheduled times, applies it, and shows the results. */
export function Plan({
  proposal,
  onApplied,
}: {
  proposal: Proposal;
  onApplied?: (steps: readonly StepOut[]) => void;
}) {
  const { steps, namespace, warnings } = proposal;
  const client = useQueryClient();
  const { refusal } = useSession();
  const apply = useMutation({
    mutationKey: APPLY_MUTATION_KEY,
    mutationFn: () => applyPlan(proposal),
    onSuccess: (done) => onApplied?.(done),
    onSettled: () => {
      for (const key of [queryKeys.jobs, queryKeys.job, queryKeys.stats, MONITORS]) {
        void client.invalidateQueries({ queryKey: [key] });
      }
    },
  });
  const changes = steps.filter(isChange).length;
  if (apply.data) return <Steps steps={apply.data} when="done" />;
  return (
    <>
      <Steps steps={steps} when="planned" warnings={warnings} />
      <PlanRehearsal proposal={proposal} />
      {apply.error ? (
        <>
          <ErrorNote error={apply.error} />
          <span>Preview again to see which changes remain.</span>
        </>
      ) : (
        <div style={{ display: "flex", gap: 12, alignItems: "center", flexWrap: "wrap" }}>
          <Guarded reason={refusal("define") ?? (changes ? null : "No changes to apply.")}>
            {(disabled) => (
              <Button disabled={disabled} loading={apply.isPending} onClick={() => apply.mutate()}>
                Apply {count(changes, "change")}
              </Button>
            )}
          </Guarded>
          <span className="dim">
            in namespace {namespace}
            {proposal.startsPaused &&
              "; new jobs stay paused until you start them in the next step"}
          </span>
        </div>
      )}
    </>
  );
}

interface StepsProps {
  steps: readonly StepOut[];
  when: "planned" | "done";
  warnings?: readonly string[];
}

function Steps({ steps, when, warnings = [] }: StepsProps) {
  const groups = ACTIONS.map((group) => ({
    ...group,
    matching: steps.filter((step) => (step.error ? "refuse" : step.action) === group.action),
  }));
  const rows = groups.flatMap((group) =>
    group.matching
      .filter((step) => group.action !== "keep" || step.warning)
      .map((step) => ({ ...group, step })),
  );
  return (
    <Panel title={when === "done" ? "Result" : "Plan"}>
      <div className="findings">
        <strong role="status">
          {groups
            .filter((group) => group.matching.length > 0)
            .map((group) => `${group.matching.length.toLocaleString("en")} ${group[when]}`)
            .join(", ") || "No changes"}
        </strong>
        {rows.length > 0 && (
          // biome-ignore lint/a11y/noNoninteractiveTabindex: it must be scrollable with the keyboard
          <ul tabIndex={0} aria-label="Steps" style={{ maxHeight: 240, overflowY: "auto" }}>
            {rows.slice(0, MAX_ROWS).map(({ step, action, done, tone }) => (
              <li key={keyOf(step)}>
                <span className={`tone-${tone}`}>{when === "done" ? done : action}</span>
                <div>
                  <span className="dim">{step.kind}</span> {step.name}
                  {notesOf(step).map((note) => (
                    <div className="dim" key={note}>
                      {note}
                    </div>
                  ))}
                  {step.differences?.map(
                    ({ field, lines }) => lines && <Diff key={field} field={field} lines={lines} />,
                  )}
                </div>
              </li>
            ))}
          </ul>
        )}
        {rows.length > MAX_ROWS && (
          <span className="dim">and {count(rows.length - MAX_ROWS, "other")}</span>
        )}
        {warnings.map((warning) => (
          <span className="tone-warn" key={warning}>
            Warning: {forBrowser(warning)}
          </span>
        ))}
      </div>
    </Panel>
  );
}

const LINE_TONES: Record<string, string> = { "-": "tone-bad", "+": "tone-good", "(": "tone-warn" };

function Diff({ field, lines }: { field: string; lines: readonly string[] }) {
  return (
    <>
      <div className="dim">{field}:</div>
      <div className="mono" style={{ whiteSpace: "pre-wrap" }}>
        {lines.map((line, index) => (
          <span key={index} className={LINE_TONES[line.charAt(0)] ?? "dim"}>
            {`${line}\n`}
          </span>
        ))}
      </div>
    </>
  );
}

/** Returns why a step is refused, or else its differences and its warning. */
function notesOf({ error, differences = [], warning }: StepOut): string[] {
  if (error) {
    const fields = error.errors.map((error) => `${error.field} ${error.message}`);
    return (fields.length > 0 ? fields : [error.detail]).map(forBrowser);
  }
  const show = (value: unknown) =>
    value === null ? "(default)" : value === "***" ? value : stringify(value);
  const notes = differences
    .filter(({ lines }) => !lines)
    .map(({ field, before, after }) => `${field}: ${show(before)} → ${show(after)}`);
  return warning ? [...notes, forBrowser(warning)] : notes;
}

function PlanRehearsal({ proposal }: { proposal: Proposal }) {
  const { length, query } = useMemo(() => {
    const { steps, resources, namespace } = proposal;
    const actions = new Map(steps.map((step) => [keyOf(step), step.action]));
    const jobs = (resources.jobs ?? [])
      .filter((job) => {
        const action = actions.get(`job/${job.name}`);
        return action === "update" || (action === "create" && job.status !== "paused");
      })
      .map((job) => Object.fromEntries(Object.entries(job).filter(([key]) => !(key in READ_ONLY))));
    return {
      length: jobs.length,
      query: rehearsalQuery(jobs.slice(0, MAX_REHEARSED_JOBS), namespace),
    };
  }, [proposal]);
  const { data, error } = useQuery({ ...query, enabled: length > 0 });
  if (length === 0) return null;
  const limitNote =
    length > MAX_REHEARSED_JOBS ? `First ${count(MAX_REHEARSED_JOBS, "job")}` : undefined;
  return (
    <Panel title="Next 12 months" aside={limitNote}>
      {data ? (
        <Findings rehearsal={data} />
      ) : error ? (
        <ErrorNote error={error} />
      ) : (
        <SkeletonLines count={2} />
      )}
    </Panel>
  );
}
