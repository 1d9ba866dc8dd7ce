import { useInfiniteQuery } from "@tanstack/react-query";
import type { MonitorOut } from "../api/schema";
import { HealthBadge } from "../components/HealthBadge";
import { NextPage } from "../components/LoadMore";
import { Panel, SkeletonLines } from "../components/Panel";
import { ClockTime } from "../components/Time";
import { capitalize } from "../lib/text";
import { durationSuffix } from "./labels";
import { transitionsQuery } from "./queries";

/** The changes of a monitor's health, newest first. */
export function HealthLog({ monitor }: { monitor: MonitorOut }) {
  const log = useInfiniteQuery(transitionsQuery(monitor.id));
  const items = log.data?.pages.flatMap((page) => page.items) ?? [];
  return (
    <Panel title="Health history" flush>
      {!log.data ? (
        <SkeletonLines count={5} />
      ) : items.length === 0 ? (
        <div className="blank">None yet.</div>
      ) : (
        <ul className="rows health-log">
          {items.map((transition, index) => {
            const next = items[index - 1];
            // The top of the page has the current error.
            const isShown = index === 0 && transition.detail === monitor.condition?.error;
            const reason = (isShown ? null : transition.detail) ?? transition.summary;
            return (
              <li key={transition.id}>
                <HealthBadge health={transition.health} />
                <span className="end">
                  <ClockTime at={transition.at} />
                </span>
                <span className="dim small why">
                  {capitalize(reason)}
                  {next && durationSuffix(Date.parse(next.at) - Date.parse(transition.at))}
                </span>
              </li>
            );
          })}
        </ul>
      )}
      <NextPage list={log} />
    </Panel>
  );
}
