import { abbreviateList } from "../alerts/scope";
import { count } from "../lib/text";
import { type BulkResult, countPeriods } from "./batches";

const MAX_REASONS = 5;

type Items = readonly { job_name: string; periods: number }[];

const namesOf = (items: Items) => [...new Set(items.map((item) => item.job_name))].sort();

const describe = (items: Items) =>
  `${count(countPeriods(items), "run")} of ${count(namesOf(items).length, "job")}`;

/** What a mark or a repair of many jobs takes, and what it leaves out. */
export function BulkSummary({ result: { items, left_out, starts } }: { result: BulkResult }) {
  const check = items.reduce((sum, item) => sum + item.check, 0);
  const byReason = new Map<string, BulkResult["left_out"]>();
  for (const item of left_out) {
    const group = byReason.get(item.advice);
    if (group) group.push(item);
    else byReason.set(item.advice, [item]);
  }
  const groups = [...byReason].sort(([, a], [, b]) => countPeriods(b) - countPeriods(a));
  const rest = countPeriods(groups.slice(MAX_REASONS).flatMap(([, group]) => group));
  return (
    <ul className="repair-list" aria-label="Summary">
      {items.length + left_out.length === 0 && <li>No undone work matches.</li>}
      {items.length > 0 && (
        <li className="wrap">
          <div>
            <strong>{describe(items)}</strong>{" "}
            <span className="dim">
              {(countPeriods(items) - check).toLocaleString("en")} Not done,{" "}
              {check.toLocaleString("en")} Check
            </span>
          </div>
          <div className="dim">{abbreviateList(namesOf(items))}</div>
          {starts.length > 0 && (
            <div className="tone-warn">This lets {abbreviateList([...new Set(starts)])} start.</div>
          )}
        </li>
      )}
      {groups.slice(0, MAX_REASONS).map(([advice, group]) => (
        <li key={advice} className="wrap">
          <strong>Left out: {describe(group)}</strong>
          <div>{advice}</div>
          <div className="dim">{abbreviateList(namesOf(group))}</div>
        </li>
      ))}
      {rest > 0 && <li className="dim">and {count(rest, "more run")} left out</li>}
    </ul>
  );
}
