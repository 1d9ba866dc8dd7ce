import { Button, Select } from "@mantine/core";
import type { HistoryFilter } from "../api/queries";
import { ERROR_KINDS, errorKindLabel } from "../lib/labels";
import { capitalize } from "../lib/text";
import { knownValues, useUrlState } from "../lib/useUrlState";
import { RepairFailed } from "../work/RepairFailed";
import { ExecutionRows } from "./ExecutionRows";
import { JobFilter } from "./JobFilter";
import { StateBadge } from "./State";
import { TimeRangeInputs } from "./TimeRangeInputs";

/** Maps each state filter to the stored state whose label and icon it shows. */
const CHIPS = {
  running: "claimed",
  waiting: "pending",
  succeeded: "succeeded",
  failed: "failed",
  skipped: "skipped",
  cancelled: "cancelled",
} as const;
const STATES = Object.keys(CHIPS) as (keyof typeof CHIPS)[];

interface Props {
  job?: string;
  /** Whether to show the column for memory, which only the runs of a command have. */
  withMemory?: boolean;
  sticky?: boolean;
}

/** The executions of one job or of all jobs, with filters that are kept in the URL. */
export function History({ job: fixedJob, withMemory = false, sticky = true }: Props) {
  const [params, change] = useUrlState();

  const states = STATES.filter((state) =>
    params.getAll("state").some((name) => name === state || name === CHIPS[state]),
  );
  const kind = knownValues(params.getAll("error_kind"), ERROR_KINDS)[0];
  const since = params.get("since") ?? "";
  const until = params.get("until") ?? "";
  const job = fixedJob ?? params.get("job") ?? "";
  const tags = fixedJob ? [] : params.getAll("tag");
  const filter: HistoryFilter = {
    ...(job ? { job } : {}),
    ...(tags.length ? { tag: tags } : {}),
    ...(states.length ? { state: states } : {}),
    ...(kind ? { error_kind: kind } : {}),
    ...(since ? { since } : {}),
    ...(until ? { until } : {}),
  };
  return (
    <>
      <div className="toolbar">
        {!fixedJob && <JobFilter job={job} tags={tags} change={change} />}
        <fieldset className="chips" style={{ border: 0, padding: 0, margin: 0 }}>
          <legend className="sr-only">State</legend>
          {STATES.map((state) => (
            <button
              type="button"
              key={state}
              className="chip"
              aria-pressed={states.includes(state)}
              onClick={() =>
                change({
                  state: states.includes(state)
                    ? states.filter((other) => other !== state)
                    : [...states, state],
                })
              }
            >
              <StateBadge state={CHIPS[state]} />
            </button>
          ))}
        </fieldset>
        <Select
          w={190}
          size="xs"
          aria-label="Error type"
          placeholder="Any error"
          clearable
          data={ERROR_KINDS.map((errorKind) => ({
            value: errorKind,
            label: capitalize(errorKindLabel(errorKind)),
          }))}
          value={kind ?? null}
          onChange={(value) => change({ error_kind: value })}
        />
        <TimeRangeInputs subject="Scheduled" />
        {(states.length > 0 || kind || since || until || (!fixedJob && job) || tags.length > 0) && (
          <Button
            variant="subtle"
            color="gray"
            onClick={() =>
              change({
                state: null,
                error_kind: null,
                since: null,
                until: null,
                ...(fixedJob ? {} : { job: null, tag: null }),
              })
            }
          >
            Clear filters
          </Button>
        )}
        {!fixedJob && (states.length === 0 || states.includes("failed")) && (
          <span className="toolbar-end">
            <RepairFailed filter={filter} />
          </span>
        )}
      </div>
      <ExecutionRows filter={filter} withJob={!job} withMemory={withMemory} sticky={sticky} />
    </>
  );
}
