import { readAll } from "../api/pages";
import type { JobOut, UndoneOut } from "../api/schema";
import { changeList, type Outcome } from "../bulk/requests";
import { closeWarnings } from "../components/Toasts";
import { fetchSummary } from "../periods/queries";
import { openWorkDialog } from "./dialog";
import { listUndone, type Named, previewMark, type Subject } from "./requests";

/** Each costs a request. The list of undone work has the others. */
const MAX_ASKED = 50;
const NO_ENTRIES: { items: UndoneOut[] } = { items: [] };

/** An offer follows an action that has succeeded, so its own errors are not shown. */
async function keep<T>(items: readonly T[], test: (item: T) => Promise<boolean>): Promise<T[]> {
  const asked = items.slice(0, MAX_ASKED).map((item) => test(item).catch(() => false));
  const results = await Promise.all(asked);
  return items.filter((_, index) => results[index]);
}

/** Returns the dry run of a job's pause. The pause itself shows any error. */
export async function previewPause(job: JobOut, until?: string): Promise<Outcome[]> {
  const end = until ? Date.parse(until) : Number.POSITIVE_INFINITY;
  if (!(job.next_fire_at && Date.parse(job.next_fire_at) < end)) return [];
  return changeList("job", "pause", [job.id], { until }, true).catch(() => []);
}

/** Whether a pause stops runs about which a person should decide. */
export function needsChoice(expected: readonly Outcome[]): boolean {
  return expected.some((outcome) => outcome.owesTimes || outcome.pausedRuns);
}

/** Offers to run or skip what resumed jobs owe, or else opens Repair if they have undone work. */
export async function offerRepair(resumed: readonly Named[]): Promise<void> {
  const ids = new Set(resumed.map(({ id }) => id));
  const job = resumed.length === 1 ? resumed[0]?.id : undefined;
  const { items } = await readAll((page) => listUndone({ job, ...page })).catch(() => NO_ENTRIES);
  const undone = items.filter((entry) => ids.has(entry.job_id) && !entry.held);
  const owed = undone.filter(({ period }) => period.owed);
  const withWork = new Set(undone.map((entry) => entry.job_id));
  const jobs = resumed.filter(({ id }) => withWork.has(id));
  const reason = "Resuming does not start the work that is still undone.";
  if (jobs.length === 0) return;
  closeWarnings(); // They say the same, and would cover the dialog on a phone.
  if (owed.length > 0) (await import("./owedTimes")).offerOwed(owed);
  else openWorkDialog({ action: "repair", jobs, reason });
}

/** Opens Mark if the subjects of a closed incident have work that is listed or awaited. */
export async function offerMark(closed: readonly Subject[]): Promise<void> {
  const subjects = await keep(closed, async (subject) => {
    if (subject.kind === "job") {
      const { undone, lacks_parent } = await fetchSummary(subject.id);
      return undone > 0 || lacks_parent;
    }
    const { dependents } = await previewMark(subject, { status: "skipped", periods: ["latest"] });
    return dependents.length > 0;
  });
  const reason = "The incident is closed, but its work is still undone.";
  if (subjects.length > 0) openWorkDialog({ action: "mark", subjects, reason });
}
