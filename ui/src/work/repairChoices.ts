import { messageOf } from "../api/problem";
import type { RepairChoiceOut } from "../api/schema";
import { fetchSummary, listPeriods } from "../periods/queries";
import { needsAttention } from "../periods/states";
import type { RepairRequest } from "./dialog";
import { distinct, type Entry, entriesOf, groupEntries, jobOf, without } from "./entries";
import { type Named, previewRepair } from "./requests";

export interface RepairChoices {
  offered: Entry[];
  preselected: Entry[];
  /** Failures that are neither listed nor the latest. */
  earlier: Entry[];
  /** Why jobs are left out. */
  errors: string[];
}

/** The most jobs whose periods get checkboxes. One request repairs 51, with their relatives. */
const MAX_JOBS = 35;
const CONCURRENCY = 5;
const ALL_TIMES = { from: "2000-01-01" };

/** Returns the periods to choose from, or only the jobs, if these must be repaired in batches. */
export async function loadRepairChoices(
  request: RepairRequest,
): Promise<RepairChoices | { many: readonly Named[] }> {
  const { jobs, also = [], picked, owed = false } = request;
  const named = typeof jobs === "function" ? await jobs() : jobs;
  if (named.length > MAX_JOBS) return { many: named };
  const queue = [...named];
  const choices: RepairChoiceOut[] = [];
  const open: Entry[] = [];
  const errors: string[] = [];
  while (queue.length > 0) {
    for (const result of await Promise.allSettled(queue.splice(0, CONCURRENCY).map(searchChain))) {
      if (result.status === "rejected") errors.push(messageOf(result.reason));
      else {
        choices.push(...result.value.choices);
        open.push(...result.value.open);
      }
    }
  }
  if (named.length > 1 && groupEntries(preselect(choices)).length > MAX_JOBS)
    return { many: [...named, ...groupEntries(choices).map(([first]) => jobOf(first))] };
  const offered = distinct([...choices, ...also, ...(picked ? [picked] : [])]);
  return {
    offered,
    preselected: distinct([
      ...preselect(choices, picked),
      ...choices.filter(({ period }) => owed && period.owed),
    ]),
    earlier: without(distinct(open), offered),
    errors,
  };
}

function preselect(choices: readonly RepairChoiceOut[], picked?: Entry): Entry[] {
  const usual = choices.filter((choice) => choice.preselected);
  if (!picked) return distinct(usual);
  if (picked.period.status === "check") return [];
  const { fire_time: time } = picked.period;
  return distinct([picked, ...usual.filter(({ period }) => period.fire_time === time)]);
}

async function searchChain(job: Named) {
  // Only a range finds the earlier failures. It may be refused, for its size or reach, where a
  // selection is not.
  const { choices, steps, remaining } = await previewRepair(job.id, ALL_TIMES).catch(() =>
    previewRepair(job.id, { periods: [] }),
  );
  const open = [...steps.flatMap(entriesOf), ...remaining].filter(({ period }) =>
    needsAttention(period),
  );
  return { choices: choices.length > 0 ? choices : await findFailedExtraRun(job), open };
}

/**
 * A job can fail by an extra run alone. Its repeat could do the latest scheduled work again, so it
 * is preselected only if the job was never due.
 */
async function findFailedExtraRun(job: Named): Promise<RepairChoiceOut[]> {
  const recent = await listPeriods(job, { limit: 10 });
  const last = recent.find(({ period }) => period.status !== "skipped");
  if (!last?.period.trigger_id || !needsAttention(last.period)) return [];
  const { latest } = await fetchSummary(job.id);
  return [{ ...last, preselected: latest === null && last.period.status === "not_done" }];
}
