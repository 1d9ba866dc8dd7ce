import type { JobPeriodOut, RepairOut } from "../api/schema";

type Decision = RepairOut["remaining"][number];

export interface DecisionGroup {
  key: string;
  first: Decision;
  periods: JobPeriodOut[];
}

/** Splits the server's advice around its command, if it has one. */
export function splitAdvice(advice: string): [before: string, command?: string, after?: string] {
  return advice.split("`", 3) as [string, string?, string?];
}

/** Groups a job's periods that have the same reason, and the same advice but for its command. */
export function groupDecisions(decisions: readonly Decision[]): DecisionGroup[] {
  const groups = new Map<string, DecisionGroup>();
  for (const decision of decisions) {
    const { job_id, period, advice } = decision;
    const key = [job_id, period.description, splitAdvice(advice)[0]].join("/");
    const group = groups.get(key) ?? { key, first: decision, periods: [] };
    group.periods.push(period);
    groups.set(key, group);
  }
  return [...groups.values()];
}
