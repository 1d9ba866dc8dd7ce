import { Fragment, type ReactNode } from "react";
import { Link } from "react-router";
import type { MonitorOut } from "../api/schema";
import { features } from "../api/session";
import { Panel } from "../components/Panel";
import { ClockTime } from "../components/Time";
import { isUnseen } from "../dependencies/parents";
import { lookupPath } from "../lib/paths";
import { count } from "../lib/text";
import { formatDuration } from "../lib/time";
import { ADVANCED_FIELDS, ADVANCED_SETTINGS } from "./advancedSettings";
import { PublicLinks } from "./PublicLinks";
import { KEYWORDS, UNMATCHED } from "./successCriteria";

/** A summary of a monitor's settings. */
export function MonitorSettings({ monitor }: { monitor: MonitorOut }) {
  const { failures, misses } = monitor;
  return (
    <Panel title="Settings">
      <dl className="facts">
        {monitor.entry && (
          <>
            <dt>Source</dt>
            <dd>
              <Link className="link" to={`/monitors?source=${monitor.source}`}>
                {monitor.source}
              </Link>
              {monitor.entry.fields.length > 0 && `, which sets ${monitor.entry.fields.join(", ")}`}
            </dd>
          </>
        )}
        {monitor.schedule && (
          <>
            <dt>Grace period</dt>
            <dd>{monitor.grace ?? defaultGrace(monitor)}</dd>
          </>
        )}
        <dt>Maximum duration</dt>
        <dd>{monitor.longest_run ?? defaultDuration(monitor)}</dd>
        <dt>Down after</dt>
        <dd>
          {count(failures, failures > 1 ? "consecutive failure" : "failure")}
          {monitor.schedule &&
            ` or ${count(misses, misses > 1 ? "consecutive missed run" : "missed run")}`}
        </dd>
        {monitor.stale_after && (
          <>
            <dt>Heartbeats</dt>
            <dd>At least every {monitor.stale_after}</dd>
          </>
        )}
        {optionalSettings(monitor).map(([label, value]) => (
          <Fragment key={label}>
            <dt>{label}</dt>
            <dd>{value}</dd>
          </Fragment>
        ))}
        {monitor.parent && (
          <>
            <dt>Depends on</dt>
            <dd>
              {isUnseen(monitor.parent) ? (
                "A monitor that you cannot see"
              ) : (
                <Link className="link" to={lookupPath("monitor", monitor.parent)}>
                  {monitor.parent}
                </Link>
              )}
            </dd>
          </>
        )}
        {features.has("status") && <PublicLinks name={monitor.name} />}
        <dt>Created</dt>
        <dd>
          <ClockTime at={monitor.created_at} />
        </dd>
      </dl>
    </Panel>
  );
}

type Row = [label: string, value: ReactNode];

/** The other settings that are in effect, as label and value. */
function optionalSettings(monitor: MonitorOut) {
  const keywords: Row[] = [
    ...KEYWORDS.map(([field, label]): Row => [label, monitor[field].join(", ")]),
    ["No keyword", monitor.unmatched && UNMATCHED[monitor.unmatched]],
  ];
  const rows: Row[] = [
    ["Unproven runs", monitor.accept_unproven && "Accepted"],
    ["Exit status 1", monitor.accept_status_1 && "Normal for a guarded line"],
    ["Hosts", monitor.any_host && "Several may report each run"],
    ["Minimum duration", monitor.shortest_run],
    ["Bounds", monitor.expect.join(", ")],
    ["Warns if unusual", monitor.usual.join(", ")],
    ["Success codes", monitor.success_codes.join(", ")],
    ...(monitor.ignore_keywords ? [] : keywords),
    ...ADVANCED_FIELDS.map((field): Row => [ADVANCED_SETTINGS[field].label, monitor[field]]),
    ["Slug", monitor.slug !== monitor.name && monitor.slug],
    ["Accepted pings", monitor.post_only && "POST only"],
    ["A pause ends", monitor.resume_on_report && "With the next ping"],
    ["Own channels", monitor.channels && (monitor.channels.join(", ") || "None")],
    ["Slack user", monitor.mention],
  ];
  return rows.filter(([, value]) => value);
}

/** The default grace period of the next expected report. */
function defaultGrace({ due_at: due, deadline_at: deadline }: MonitorOut): string {
  if (!due || !deadline) return "10% of the interval (1 minute to 1 hour)";
  return `${formatDuration(Date.parse(deadline) - Date.parse(due))} (default)`;
}

function defaultDuration({ entry }: MonitorOut): string {
  return entry?.max_duration
    ? `Until the next deadline, and at least ${entry.max_duration}`
    : "Until the next deadline, up to 24 hours, or three times the usual plus an hour";
}
