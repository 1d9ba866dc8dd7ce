import { Link } from "react-router";
import type { AwaitedParentOut, ExecutionOut } from "../api/schema";
import { StateMark } from "../components/State";
import { ClockTime, RelTime } from "../components/Time";
import { pagePath } from "../lib/paths";
import { awaitsParents } from "./parents";

/** What a run needs from each of its parents, and whether it has that. */
export function ParentResults({ execution }: { execution: ExecutionOut }) {
  const waiting = awaitsParents(execution);
  return (
    <ul className="rows" data-testid="parent-results">
      {execution.parents?.map((parent) => {
        const ran = execution.reason === "not_needed" && parent.on === "missed";
        const period = parent.fire_time ?? parent.since;
        return (
          <li key={parent.id}>
            <StateMark state={parent.met || ran ? "succeeded" : waiting ? "pending" : "skipped"} />
            <div className="grow" style={{ display: "flex", flexWrap: "wrap", columnGap: 10 }}>
              <Link className="name cut" to={pagePath(parent)}>
                {parent.name}
              </Link>
              {period && (
                <span className="dim">
                  {parent.fire_time ? "run of" : "since"} <ClockTime at={period} />
                </span>
              )}
            </div>
            <span className="end">{ran ? "not missed" : describeResult(parent, waiting)}</span>
          </li>
        );
      })}
    </ul>
  );
}

function describeResult(parent: AwaitedParentOut, waiting: boolean): string {
  if (parent.met) return parent.on;
  return `${parent.on === "missed" ? "no report" : "no success"}${waiting ? " yet" : ""}`;
}

/** When a run stops waiting for its parents, and what happens then. */
export function WaitDeadline({ execution }: { execution: ExecutionOut }) {
  if (!execution.wait_until) return null;
  const standby = execution.parents?.every((parent) => parent.met || parent.on === "missed");
  return (
    <>
      {standby ? "Waits for a report, which is due" : "Will be skipped"}{" "}
      <RelTime at={execution.wait_until} />
    </>
  );
}
