import { useId, useLayoutEffect, useMemo } from "react";
import { Link } from "react-router";
import type { ChainMemberOut } from "../api/schema";
import { useWidth } from "../charts/useWidth";
import { HealthBadge } from "../components/HealthBadge";
import { StateBadge, StatusBadge } from "../components/State";
import { pagePath } from "../lib/paths";
import { PeriodBadge } from "../periods/PeriodBadge";
import { shownStatus } from "../periods/states";
import { boxFor, drawChain, type Links } from "./layout";
import { isHeldUp } from "./parents";
import "./chain.css";

interface Props {
  members: readonly ChainMemberOut[];
  current: string;
  undone?: ReadonlyMap<string, number>;
}

/** The members of a chain with their states, and an arrow from each to those that wait for it. */
export default function ChainGraph({ members, current, undone }: Props) {
  const [viewRef, room] = useWidth<HTMLDivElement>();
  const arrowhead = useId();
  // States change far more often than links, and need no new layout.
  const links = JSON.stringify(members.map(({ id, parent_ids }) => [id, parent_ids]));
  const longest = Math.max(...members.map(lengthOf));
  const box = useMemo(() => boxFor(longest), [longest]);
  const across = useMemo(() => drawChain(JSON.parse(links) as Links, box, "LR"), [links, box]);
  const fits = across.width <= room;
  const { width, height, corners, arrows } = useMemo(() => {
    const down = fits ? across : drawChain(JSON.parse(links) as Links, box, "TB");
    return down.width < across.width ? down : across;
  }, [links, box, across, fits]);
  useLayoutEffect(() => {
    const [view, corner] = [viewRef.current, corners.get(current)];
    if (!view || !corner) return;
    view.scrollTo(
      corner.left - (view.clientWidth - box.width) / 2,
      corner.top - (view.clientHeight - box.height) / 2,
    );
  }, [viewRef, box, corners, current]);
  const names = new Map(members.map(({ id, name }) => [id, name]));
  return (
    <div className="chain-view" ref={viewRef}>
      <div className="chain" style={{ width, height }}>
        <svg width={width} height={height} aria-hidden="true">
          <marker id={arrowhead} markerWidth={6} markerHeight={6} refX={6} refY={3} orient="auto">
            <path d="M0,0 6,3 0,6z" />
          </marker>
          {arrows.map(({ from, to, path }) => (
            <path
              key={`${from}/${to}`}
              className="chain-arrow"
              d={path}
              markerEnd={`url(#${arrowhead})`}
            />
          ))}
        </svg>
        <ul aria-label="Graph">
          {members.map((member) => (
            <li key={member.id} style={{ ...box, ...corners.get(member.id) }}>
              <Link
                to={pagePath(member)}
                aria-current={member.id === current ? "page" : undefined}
                data-tip={[member.name, member.latest?.description].filter(Boolean).join("\n")}
              >
                <span className="chain-name cut">{member.name}</span>
                <span className="chain-state">
                  <MemberState member={member} undone={undone?.get(member.id) ?? 0} />
                </span>
                {member.parent_ids.length > 0 && (
                  <span className="sr-only">
                    Runs after {member.parent_ids.map((id) => names.get(id)).join(", ")}
                  </span>
                )}
              </Link>
            </li>
          ))}
        </ul>
      </div>
    </div>
  );
}

/** The characters of a member's name, or of its state if that names a parent and is longer. */
function lengthOf({ name, health, condition }: ChainMemberOut): number {
  return Math.max(name.length, (isHeldUp(health, condition) && condition?.label.length) || 0);
}

function MemberState({ member, undone }: { member: ChainMemberOut; undone: number }) {
  const { kind, health, condition, status, latest } = member;
  const shown = latest && shownStatus(latest);
  const isRunning = latest?.executions.some(({ state }) => state === "claimed");
  const namesUndone = shown !== "waiting" && condition?.counts_undone;
  const onlyWaits = shown === "waiting" && health !== "down" && health !== "paused";
  const badge =
    health === "ended" && status ? (
      <StatusBadge status={status} />
    ) : onlyWaits && !isHeldUp(health, condition) ? (
      <PeriodBadge status="waiting" />
    ) : isRunning && (health === "up" || health === "new") && !condition?.warnings.length ? (
      <StateBadge state="claimed" />
    ) : (
      health && <HealthBadge health={health} condition={condition} />
    );
  return (
    <>
      {badge}
      {kind === "monitor" && <span className="dim">monitor</span>}
      {undone > Number(health === "down") && !namesUndone && (
        <span className="tone-bad cut">{undone} undone</span>
      )}
    </>
  );
}
