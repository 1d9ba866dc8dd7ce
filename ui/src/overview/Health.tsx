import { Link } from "react-router";
import { SilenceCount } from "../alerts/Silenced";
import { HealthBadge } from "../components/HealthBadge";
import { Panel, SkeletonLines } from "../components/Panel";
import { count } from "../lib/text";
import { HEALTHS, healthTone } from "../monitors/labels";

/** How many jobs or monitors have each health. */
type HealthCounts = Partial<Record<string, number>>;

export function countAll(counts: HealthCounts): number {
  return Object.values(counts).reduce<number>((sum, number) => sum + (number ?? 0), 0);
}

/** The health of jobs and monitors. A kind without any is left out. */
export function Health({ counts }: { counts: Record<string, HealthCounts> | undefined }) {
  return (
    <Panel title="Health" flush aside={<SilenceCount />}>
      {counts ? (
        Object.entries(counts).map(([noun, ofKind]) => (
          <HealthRow key={noun} noun={noun} counts={ofKind} />
        ))
      ) : (
        <SkeletonLines count={4} />
      )}
    </Panel>
  );
}

function HealthRow({ noun, counts }: { noun: string; counts: HealthCounts }) {
  const present = HEALTHS.map((health) => ({ health, number: counts[health] ?? 0 })).filter(
    ({ number }) => number > 0,
  );
  const total = present.reduce((sum, { number }) => sum + number, 0);
  if (total === 0) return null;
  return (
    <div className="health-row" data-kind={noun}>
      <Link className="name" to={`/${noun}s`}>
        {count(total, noun)}
      </Link>
      <div className="health-bar" aria-hidden="true">
        {present.map(({ health, number }) => (
          <i
            key={health}
            style={{ flexGrow: number, background: `var(--${healthTone(health)}-fill)` }}
          />
        ))}
      </div>
      <div className="health-links">
        {present.map(({ health, number }) => (
          <Link key={health} className="name" to={`/${noun}s?health=${health}`}>
            <HealthBadge health={health} /> {number.toLocaleString("en")}
          </Link>
        ))}
      </div>
    </div>
  );
}
