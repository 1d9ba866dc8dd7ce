import { Link } from "react-router";
import type { JobPeriodOut, RepairOut } from "../api/schema";
import { parentPage } from "../dependencies/parents";
import { formatParams } from "../lib/runs";
import { count } from "../lib/text";
import { groupDecisions, splitAdvice } from "./decisions";
import { PeriodMark } from "./PeriodMark";
import { formatPeriod, shownStateOf } from "./states";

const MAX_PERIODS_SHOWN = 6;
const MAX_DECISIONS_SHOWN = 10;

interface Props {
  repair: RepairOut;
  /** Called when the user follows a link. */
  onLeave: () => void;
}

/** What a repair would run, in order. */
export function RepairSteps({ repair: { total, steps, more } }: Pick<Props, "repair">) {
  return (
    <div>
      <h3 className="repair-heading" aria-live="polite">
        {total === 0
          ? "There is nothing to run."
          : `${count(total, "period")} will run${steps.length > 1 ? ", in this order" : ""}`}
      </h3>
      {total > 0 && (
        <ol className="repair-list" aria-label="Steps">
          {steps.map((step, index) => (
            <li key={step.job_id}>
              {steps.length > 1 && <span className="repair-number num">{index + 1}</span>}
              <div className="grow">
                <div className="wrap">
                  <strong>{step.job_name}</strong>{" "}
                  <span className="dim">
                    {count(step.total, "period")}, {step.timezone}
                  </span>
                </div>
                <PeriodList periods={step.periods} total={step.total} zone={step.timezone} />
              </div>
            </li>
          ))}
        </ol>
      )}
      {more && (
        <div className="tone-warn" style={{ marginTop: 6 }}>
          More periods are open than one repair takes. Repair again afterwards.
        </div>
      )}
    </div>
  );
}

/** The first few of a job's periods. With `onLeave`, each links to its newest run. */
function PeriodList({
  periods,
  total = periods.length,
  zone,
  onLeave,
}: {
  periods: readonly JobPeriodOut[];
  total?: number;
  zone: string;
  onLeave?: () => void;
}) {
  return (
    <div className="period-runs">
      {periods.slice(0, MAX_PERIODS_SHOWN).map((period) => {
        const [run] = period.executions;
        const label = `${formatPeriod(period.fire_time, zone)} ${formatParams(period)}`.trim();
        return (
          <span
            key={`${period.trigger_id ?? period.fire_time}/${label}`}
            className="repair-period"
            data-tip={period.description}
          >
            <PeriodMark state={shownStateOf(period)} />
            {run && onLeave ? (
              <Link className="link num wrap" to={`/executions/${run.id}`} onClick={onLeave}>
                {label}
              </Link>
            ) : (
              <span className="num wrap">{label}</span>
            )}
          </span>
        );
      })}
      {total > MAX_PERIODS_SHOWN && (
        <span className="repair-period dim">
          and {(total - MAX_PERIODS_SHOWN).toLocaleString("en")} more
        </span>
      )}
    </div>
  );
}

/** The periods that a repair leaves to a person, grouped by job and reason. */
export function Decisions({ repair: { remaining, remaining_total: total }, onLeave }: Props) {
  if (total === 0) return null;
  const groups = groupDecisions(remaining).slice(0, MAX_DECISIONS_SHOWN);
  const omitted = total - groups.reduce((shown, group) => shown + group.periods.length, 0);
  return (
    <div>
      <h3 className="repair-heading">
        {count(total, "period needs", "periods need")} your decision
      </h3>
      <ul className="repair-list" aria-label="Decisions">
        {groups.map(({ key, first, periods }) => (
          <li key={key}>
            <div className="grow">
              <div className="wrap">
                <JobLink name={first.job_name} onClick={onLeave} />{" "}
                <span className="dim">
                  {count(periods.length, "period")}, {first.timezone}
                </span>
              </div>
              <PeriodList periods={periods} zone={first.timezone} onLeave={onLeave} />
              <div className="wrap">{first.period.description}</div>
              <Advice text={first.advice} hasOthers={periods.length > 1} />
            </div>
          </li>
        ))}
        {omitted > 0 && <li className="dim">and {omitted.toLocaleString("en")} more</li>}
      </ul>
    </div>
  );
}

/** The server's advice for the first period of a group. */
function Advice({ text, hasOthers }: { text: string; hasOthers: boolean }) {
  const [before, command, after] = splitAdvice(text);
  return (
    <div className="repair-advice dim wrap">
      {before}
      {command && <code>{command}</code>}
      {after}
      {command && hasOthers && " Do likewise for the others."}
    </div>
  );
}

export function JobLink({ name, onClick }: { name: string; onClick: () => void }) {
  return (
    <Link className="link wrap" to={parentPage({ kind: "job", name })} onClick={onClick}>
      {name}
    </Link>
  );
}
