import { Button, Select, TextInput } from "@mantine/core";
import type { HistoryFilter } from "../api/queries";
import { ERROR_KINDS, errorKindLabel } from "../lib/labels";
import { useZone } from "../lib/prefs";
import { capitalize } from "../lib/text";
import { fromWallTime, toWallTime } from "../lib/time";
import { someOf, useUrlState } from "../lib/useUrlState";
import { ExecutionRows } from "./ExecutionRows";
import { JobFilter } from "./JobFilter";
import { RetryFailed } from "./RetryFailed";
import { StateBadge } from "./State";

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

/** The executions of one job or of all jobs, with filters that are kept in the URL. */
export function History({ job: fixedJob, sticky = true }: { job?: string; sticky?: boolean }) {
  const [params, change] = useUrlState();
  const zone = useZone();
  const states = STATES.filter((state) =>
    params.getAll("state").some((name) => name === state || name === CHIPS[state]),
  );
  const kind = someOf(params.getAll("error_kind"), ERROR_KINDS)[0];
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
        <div className="pair">
          {(["since", "until"] as const).map((name) => (
            <TextInput
              key={name}
              leftSection={<span className="dim">{name === "since" ? "From" : "Before"}</span>}
              leftSectionWidth={name === "since" ? 44 : 54}
              leftSectionPointerEvents="none"
              w={name === "since" ? 216 : 226}
              size="xs"
              type="datetime-local"
              aria-label={name === "since" ? "Scheduled from" : "Scheduled before"}
              value={toInputValue(params.get(name), zone)}
              onChange={(event) => {
                const at = fromWallTime(event.currentTarget.value, zone);
                change({ [name]: Number.isNaN(at) ? null : new Date(at).toISOString() });
              }}
            />
          ))}
        </div>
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
        {(states.length === 0 || states.includes("failed")) && (
          <span className="toolbar-end">
            <RetryFailed filter={filter} />
          </span>
        )}
      </div>
      <ExecutionRows filter={filter} withJob={!job} sticky={sticky} />
    </>
  );
}

function toInputValue(value: string | null, zone: string): string {
  const at = value ? Date.parse(value) : Number.NaN;
  return Number.isNaN(at) ? "" : toWallTime(at, zone).slice(0, 16);
}
