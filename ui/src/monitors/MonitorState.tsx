import { Links } from "../alerts/Links";
import { OpenIncident } from "../alerts/OpenIncident";
import type { MonitorOut } from "../api/schema";
import { HealthIcon } from "../components/HealthBadge";
import { Figure } from "../components/Panel";
import { ClockTime, RelTime, useTicking } from "../components/Time";
import { serverTime } from "../lib/clock";
import { useZone } from "../lib/prefs";
import { formatDuration, formatMillis } from "../lib/time";
import { AcceptUnproven } from "./AcceptUnproven";
import { describeHealth, healthDisplay } from "./labels";
import { monitorMutations } from "./queries";

/** A monitor's health, error, links and key figures. */
export function MonitorState({ monitor }: { monitor: MonitorOut }) {
  const zone = useZone();
  const condition = useTicking(() => describeHealth(monitor, zone, serverTime.now()));
  const { tone } = healthDisplay(monitor.health);
  const [run] = monitor.runs;
  const overdue = monitor.due_at !== null && Date.parse(monitor.due_at) < serverTime.now();
  const waiver =
    monitor.reason === "status_1"
      ? "accept_status_1"
      : monitor.reason === "unproven" && "accept_unproven";
  const down = monitor.health === "down";
  return (
    <section className="panel" aria-label="Health">
      <div className="verdict">
        <span className={`verdict-mark mark-${tone}`} aria-hidden="true">
          <HealthIcon health={monitor.health} size={21} />
        </span>
        <div className="grow">
          <h2 className="condition" data-testid="condition" aria-live="polite">
            {condition}
          </h2>
          {down && monitor.error && <div className="error-line">{monitor.error}</div>}
          {monitor.no_result?.includes(":") && (
            <div>{monitor.no_result.replace(/^[^:]*/, "Why")}</div>
          )}
          {monitor.accept_unproven && (
            <div className="dim">Only starts are checked. A reported failure still alerts.</div>
          )}
          {(monitor.links.length > 0 || monitor.owner) && (
            <div className="help">
              <Links links={monitor.links} />
              {monitor.owner && (
                <span className="dim" style={{ display: "inline-block" }}>
                  Owner: {monitor.owner}
                </span>
              )}
            </div>
          )}
        </div>
        {waiver && (
          <AcceptUnproven
            setting={waiver}
            accept={() => monitorMutations.accept(monitor.id, waiver).then(() => 1)}
          />
        )}
        <OpenIncident subject={monitor.id} />
      </div>
      <div className="figures">
        {run ? (
          <Figure
            label={monitor.runs.length > 1 ? `${monitor.runs.length} active runs` : "Running"}
            value={<Elapsed since={run.started_at} />}
            note={
              <>
                since <ClockTime at={run.started_at} />
              </>
            }
            tone="busy"
          />
        ) : (
          <Figure label="Status" value="Idle" note="no active run" />
        )}
        <Figure
          label="Last report"
          value={<RelTime at={monitor.last_report_at} none="–" />}
          note={monitor.last_report_at ? <ClockTime at={monitor.last_report_at} /> : "never"}
        />
        <Figure
          label={overdue ? "Overdue" : "Next due"}
          value={<RelTime at={monitor.due_at} none="–" />}
          note={
            monitor.deadline_at ? (
              <>
                deadline <ClockTime at={monitor.deadline_at} />
              </>
            ) : monitor.status === "paused" ? (
              "paused"
            ) : (
              "no schedule"
            )
          }
        />
        <Figure
          label="Last duration"
          value={formatMillis(monitor.last_duration_ms)}
          note={monitor.longest_run ? `limit ${monitor.longest_run}` : "from start to finish"}
        />
      </div>
    </section>
  );
}

function Elapsed({ since }: { since: string }) {
  return <>{useTicking(() => formatDuration(serverTime.now() - Date.parse(since)))}</>;
}
