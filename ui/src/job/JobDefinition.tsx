import { useQuery } from "@tanstack/react-query";
import { Fragment, useState } from "react";
import { Link } from "react-router";
import type { ParameterOut } from "../api/schema";
import { useConnection } from "../api/session";
import { calendarPage } from "../calendars/calendar";
import { Code } from "../components/Code";
import { Panel } from "../components/Panel";
import { Segments } from "../components/Segments";
import { ClockTime } from "../components/Time";
import { isUnseen, parentToText } from "../dependencies/parents";
import { isDefault, isFollowingCommand, type Job } from "../lib/definition";
import { asCurl, asJson, asPython, asYaml } from "../lib/export";
import { describeTracking, POLICY_HELP } from "../lib/labels";
import { lookupPath } from "../lib/paths";
import { describeRetention } from "../lib/retention";
import { describeConditions } from "../lib/retryConditions";
import { capitalize } from "../lib/text";
import { trackQuery } from "../periods/queries";
import { poolPage } from "../pools/query";
import { kindOf, TARGETS } from "../targets";
import { KEYWORDS } from "../targets/KeywordFields";
import { NextRuns } from "./NextRuns";
import { TriggerUrl } from "./TriggerUrl";

/** The Definition tab: the job as JSON, YAML, curl or Python, its settings and its next runs. */
export function JobDefinition({ job }: { job: Job }) {
  const connection = useConnection();
  const kind = TARGETS[kindOf(job.target)];
  const [format, setFormat] = useState("JSON");
  const yaml = useQuery({
    queryKey: ["yaml", job.id, job.version],
    queryFn: () => asYaml(job.definition),
    enabled: format === "YAML",
  });
  const text =
    format === "JSON"
      ? asJson(job.definition)
      : format === "YAML"
        ? (yaml.data ?? "")
        : format === "curl"
          ? asCurl(job.definition, connection)
          : asPython(job.definition, connection);
  return (
    <div className="grid cols-main">
      <div className="grid">
        <Panel
          title="Definition"
          aside={
            <Segments
              data={["JSON", "YAML", "curl", "Python"]}
              value={format}
              onChange={setFormat}
              label="Format"
            />
          }
        >
          <Code text={text} label={`Definition as ${format}`} maxHeight={640} />
        </Panel>
        {!(job.inherited_schedule ?? job.schedule).on_demand && <NextRuns job={job} />}
      </div>
      <div className="grid" style={{ alignContent: "start" }}>
        <Panel title="Summary">
          <dl className="facts">
            <dt>ID</dt>
            <dd className="mono">{job.id}</dd>
            <dt>Schedule</dt>
            <dd>{job.schedule.description}</dd>
            {job.schedule.calendar && (
              <>
                <dt>Calendar</dt>
                <dd>
                  <Link className="link" to={calendarPage(job.schedule.calendar)}>
                    {job.schedule.calendar}
                  </Link>
                </dd>
              </>
            )}
            {job.after && (
              <>
                <dt>Runs after</dt>
                <dd className="wrap">
                  {job.after.map(parentToText).join(", ")}; waits{" "}
                  {job.wait ? `up to ${job.wait}` : "until the next run"}
                </dd>
              </>
            )}
            {job.on_failure && (
              <>
                <dt>On failure</dt>
                <dd className="wrap">
                  {isUnseen(job.on_failure) ? (
                    "A job that you cannot see"
                  ) : (
                    <Link className="link" to={lookupPath("job", job.on_failure)}>
                      {job.on_failure}
                    </Link>
                  )}
                </dd>
              </>
            )}
            <dt>Target</dt>
            <dd>{kind.summary(job.target)}</dd>
            <Hosts job={job} />
            {job.params && (
              <>
                <dt>Parameters</dt>
                <dd className="wrap">
                  {Object.entries(job.params).map(([name, param]) => (
                    <div key={name}>
                      {describeParameter(name, param)}{" "}
                      <span className="dim mono">
                        {param.choices?.join(" | ") ?? param.pattern}
                      </span>
                    </div>
                  ))}
                </dd>
              </>
            )}
            {job.outputs && (
              <>
                <dt>Outputs</dt>
                <dd className="wrap">{job.outputs.join(", ")}</dd>
              </>
            )}
            {job.target.deferred && (
              <>
                <dt>Deferred</dt>
                <dd>
                  202 means running; the result is due within {job.target.deferred.deadline}
                  {job.target.deferred.heartbeat_timeout &&
                    `. Heartbeat timeout ${job.target.deferred.heartbeat_timeout}, then ${job.target.deferred.on_silence}`}
                </dd>
              </>
            )}
            {job.target.timeout && (
              <>
                <dt>Timeout</dt>
                <dd>
                  {job.target.timeout} per attempt
                  <DefaultMark job={job} path="target.timeout" />
                </dd>
              </>
            )}
            <Retries job={job} />
            {!kind.ignoresStatusCodes && (
              <>
                <dt>Success</dt>
                <dd>{job.success.join(", ")}</dd>
              </>
            )}
            {KEYWORDS.map(
              ({ name, label }) =>
                job.target[name] && (
                  <Fragment key={name}>
                    <dt>{label}</dt>
                    <dd className="wrap">
                      {job.target[name].map((keyword) => `“${keyword}”`).join(", ")}
                    </dd>
                  </Fragment>
                ),
            )}
            <dt>Overlap</dt>
            <dd>
              {POLICY_HELP.overlap[job.overlap]} <span className="dim mono">{job.overlap}</span>
              <DefaultMark job={job} path="overlap" />
            </dd>
            {job.pool && (
              <>
                <dt>Pool</dt>
                <dd>
                  <Link className="link" to={poolPage(job.pool)}>
                    {job.pool}
                  </Link>
                </dd>
              </>
            )}
            {job.expect && (
              <>
                <dt>Bounds</dt>
                <dd>{job.expect.join(", ")}</dd>
              </>
            )}
            {job.usual && (
              <>
                <dt>Warns if unusual</dt>
                <dd>{job.usual.join(", ")}</dd>
              </>
            )}
            {job.notify_output && (
              <>
                <dt>Output to</dt>
                <dd>{job.notify_output.join(", ")}</dd>
              </>
            )}
            <Tracking job={job} />
            <dt>Missed times</dt>
            <dd>
              {POLICY_HELP.misfire[job.misfire.policy]}{" "}
              <span className="dim mono">{job.misfire.policy}</span>
              <DefaultMark job={job} path="misfire.policy" />
            </dd>
            <dt>Delivery</dt>
            <dd>
              {POLICY_HELP.delivery[job.delivery]} <span className="dim mono">{job.delivery}</span>
            </dd>
            {describeRetention(job) && (
              <>
                <dt>Retention</dt>
                <dd>{describeRetention(job)}</dd>
              </>
            )}
            <dt>Version</dt>
            <dd className="num">{job.version}</dd>
            <dt>Created</dt>
            <dd>
              <ClockTime at={job.created_at} />
            </dd>
            <dt>Updated</dt>
            <dd>
              <ClockTime at={job.updated_at} />
            </dd>
          </dl>
        </Panel>
        <TriggerUrl key={job.id} job={job} />
      </div>
    </div>
  );
}

function DefaultMark({ job, path }: { job: Job; path: string }) {
  return isDefault(job, path) && <span className="dim"> (default)</span>;
}

function describeParameter(name: string, { default: value, inherit }: ParameterOut): string {
  const notes = [
    value === undefined && !inherit && "required",
    inherit !== undefined && (inherit ? "inherited" : "not inherited"),
  ].filter(Boolean);
  const declared = value === undefined ? name : `${name}=${value}`;
  return notes.length > 0 ? `${declared} (${notes.join(", ")})` : declared;
}

function Hosts({ job }: { job: Job }) {
  const { at_once, same_runner } = job.target;
  return (
    <>
      {at_once !== undefined && (
        <>
          <dt>Hosts at a time</dt>
          <dd>{at_once}, in the order of their names, until one fails</dd>
        </>
      )}
      {(same_runner !== undefined || isFollowingCommand(job)) && (
        <>
          <dt>Same host</dt>
          <dd>
            {same_runner ? "Yes, where its parent or the failed job ran" : "No"}
            <DefaultMark job={job} path="target.same_runner" />
          </dd>
        </>
      )}
    </>
  );
}

function Retries({ job }: { job: Job }) {
  const { max_attempts, initial, factor, max, on } = job.retry;
  const whyNone =
    max_attempts === 1 || on.length === 0
      ? "1 (no retries)"
      : TARGETS[kindOf(job.target)].whyNoRetries?.(on);
  return (
    <>
      <dt>Attempts</dt>
      <dd>
        {whyNone ??
          `Up to ${max_attempts}; initial delay ${initial}, backoff factor ${factor}, maximum delay ${max}`}
        <DefaultMark job={job} path="retry" />
      </dd>
      {!whyNone && (
        <>
          <dt>Retry on</dt>
          <dd>
            {capitalize(describeConditions(on))}
            <DefaultMark job={job} path="retry.on" />
          </dd>
        </>
      )}
    </>
  );
}

function Tracking({ job }: { job: Job }) {
  const track = useQuery(trackQuery(job)).data?.track;
  const schedule = job.inherited_schedule ?? job.schedule;
  const kind = schedule.on_demand ? "on_demand" : job.schedule.at ? "at" : "recurring";
  return (
    track && (
      <>
        <dt>Tracking</dt>
        <dd>
          {describeTracking(kind, job.track ?? "", track)}{" "}
          <span className="dim mono">
            {track}
            {!job.track && " (automatic)"}
          </span>
        </dd>
      </>
    )
  );
}
