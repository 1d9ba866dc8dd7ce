import { Button } from "@mantine/core";
import { IconArrowBack, IconBan, IconNote } from "@tabler/icons-react";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { Link, useParams } from "react-router";
import { jobQuery } from "../api/jobs";
import { executionQuery, jobMutations, queryKeys, sentRequestQuery } from "../api/queries";
import type { ExecutionOut } from "../api/schema";
import { useSession, WithTags } from "../api/session";
import { AttemptView, RequestView } from "../components/AttemptView";
import { askForNote } from "../components/askForNote";
import { Code } from "../components/Code";
import { Guarded } from "../components/Guarded";
import { NextAttempt } from "../components/NextAttempt";
import { Panel } from "../components/Panel";
import { RetryNow } from "../components/RetryNow";
import { StateBadge } from "../components/State";
import { ClockTime, RelTime } from "../components/Time";
import { showFailure } from "../components/Toasts";
import { useDetail } from "../components/useDetail";
import { ParentResults, WaitDeadline } from "../dependencies/ParentWait";
import { Failure } from "../execution/Failure";
import { OpenAttempt } from "../execution/OpenAttempt";
import { Output } from "../execution/Output";
import { RunLinks } from "../execution/RunLinks";
import { Statistics } from "../execution/Statistics";
import { WorkActions, WorkNote } from "../execution/WorkActions";
import { shownState, stateDisplay } from "../lib/labels";
import { jobPath } from "../lib/paths";
import { useZone } from "../lib/prefs";
import { awaitedRunner, formatParams, periodOf } from "../lib/runs";
import { capitalize, count } from "../lib/text";
import { exactTime } from "../lib/time";
import { useTitle } from "../lib/useTitle";
import { PoolWait } from "../pools/PoolWait";
import "../execution/execution.css";

/** An attempt is stored only when it ends, so a call in progress has no details to show. */
const IN_PROGRESS_TEXT = "A call is in progress. It appears here when it finishes.";
const STARTER_KINDS: Record<string, string> = { key: "The key ", hook: "Its " };

export default function Execution() {
  const { ref = "" } = useParams();
  const { data: execution, fallback } = useDetail("run", {
    ...executionQuery(ref),
    // Poll as a fallback for missed live events. A run that has ended can still be deleted.
    refetchInterval: (query) => (query.state.data?.finished_at ? 30_000 : 2_000),
  });
  useTitle(
    execution ? `${execution.job_name} · ${stateDisplay(shownState(execution)).label}` : "Run",
  );
  const isLimited = useSession().limitedRoles.length > 0;
  const job = useQuery({ ...jobQuery(execution?.job_id ?? ""), enabled: isLimited && !!execution });
  if (!execution) return fallback;
  return (
    <WithTags tags={job.data?.tags}>
      <ExecutionView execution={execution} />
    </WithTags>
  );
}

function ExecutionView({ execution }: { execution: ExecutionOut }) {
  const zone = useZone();
  const sentRequest = useQuery(sentRequestQuery(execution.id, execution.attempts.length));
  const latest = execution.latest_attempt;
  const runner = awaitedRunner(execution);
  const longest = Math.max(1, ...execution.attempts.map((attempt) => attempt.duration_ms));
  const live = execution.finished_at === null;
  return (
    <>
      <div className="page-head">
        <div className="grow" style={{ minWidth: 240 }}>
          <h1 style={{ display: "flex", gap: 10, alignItems: "center", flexWrap: "wrap" }}>
            <Link className="name" to={jobPath({ id: execution.job_id })}>
              {execution.job_name}
            </Link>
            <span style={{ fontSize: "0.875rem" }} role="status">
              <StateBadge state={shownState(execution)} />
            </span>
          </h1>
          <div className="dim">
            {exactTime(Date.parse(periodOf(execution)), zone)} ·{" "}
            {execution.original_fire_time && "requested "}
            <RelTime at={execution.fire_time} />
            {execution.params && <div className="cut">{formatParams(execution)}</div>}
          </div>
        </div>
        <Actions execution={execution} />
      </div>

      <div className="grid">
        <WorkNote execution={execution} />
        <Failure execution={execution} />
        {execution.handler?.reason_text && (
          <div className="note warn">
            The handler did not start: {execution.handler.reason_text}.
          </div>
        )}
        {execution.outage && !execution.reason && (
          <div className="note warn">It started late. {execution.outage}.</div>
        )}
        {runner && <div className="note warn">Waiting for {runner}.</div>}
        {latest?.warning && <div className="note warn">{capitalize(latest.warning)}</div>}
        <Statistics execution={execution} />

        {execution.pool_wait && <PoolWait wait={execution.pool_wait} />}
        {isCancelling(execution) && (
          <div className="note warn">
            <div>
              <strong>Cancelling: {execution.reason_text}.</strong> The run ends when the target
              confirms that it has stopped, or when it times out.
            </div>
          </div>
        )}
        {execution.reason && !live && (
          <div className={`note ${execution.state === "failed" ? "bad" : "warn"}`}>
            <div>
              <strong>
                {execution.state === "skipped"
                  ? "Skipped"
                  : execution.state === "cancelled"
                    ? "Cancelled"
                    : "Ended"}
                : {execution.reason_text}.
              </strong>
              {execution.skipped_count !== null &&
                execution.skipped_count > 1 &&
                execution.skipped_until && (
                  <div>
                    Covers {count(execution.skipped_count, "scheduled run")}, until{" "}
                    {exactTime(Date.parse(execution.skipped_until), zone)}.
                  </div>
                )}
            </div>
          </div>
        )}

        {execution.parents && (
          <Panel title="Parents" flush aside={<WaitDeadline execution={execution} />}>
            <ParentResults execution={execution} />
          </Panel>
        )}

        <Output key={execution.id} execution={execution} />

        <div className="grid cols-main">
          <Panel
            title="Attempts"
            flush
            aside={execution.attempts.length > 1 ? "Bars share one scale" : undefined}
          >
            {execution.open_attempt && <OpenAttempt attempt={execution.open_attempt} />}
            {execution.attempts.length === 0 && !execution.open_attempt && (
              <div className="blank">
                {!live
                  ? "No call was made."
                  : execution.state === "claimed"
                    ? IN_PROGRESS_TEXT
                    : "No attempts yet."}
                {execution.available_at && execution.state === "pending" && (
                  <>
                    {" "}
                    Scheduled <RelTime at={execution.available_at} />.
                  </>
                )}
              </div>
            )}
            {execution.attempts.length > 0 &&
              execution.state === "claimed" &&
              !execution.open_attempt && <div className="blank">{IN_PROGRESS_TEXT}</div>}
            {[...execution.attempts].reverse().map((attempt) => (
              <AttemptView
                key={attempt.number}
                attempt={attempt}
                of={execution.attempts.length}
                scale={longest}
                shownOutputs={execution.outputs}
              />
            ))}
            {execution.state === "pending" &&
              execution.attempts.length > 0 &&
              execution.available_at && (
                <div className="blank">
                  Next is <NextAttempt run={execution} />.
                </div>
              )}
          </Panel>
          <div className="grid">
            <Panel title="Details">
              <dl className="facts">
                <dt>Run</dt>
                <dd className="mono">{execution.id}</dd>
                <dt>Job</dt>
                <dd>
                  <Link className="link" to={jobPath({ id: execution.job_id })}>
                    {execution.job_name}
                  </Link>{" "}
                  <span className="dim">version {execution.job_version}</span>
                </dd>
                <RunLinks execution={execution} />
                {execution.started_by && (
                  <>
                    <dt>Started by</dt>
                    <dd className="wrap">
                      {STARTER_KINDS[execution.started_by.type]}
                      {execution.started_by.name}
                    </dd>
                  </>
                )}
                {execution.has_body && (
                  <>
                    <dt>Body</dt>
                    <dd>Given with the trigger, in place of the job's</dd>
                  </>
                )}
                {execution.runners && (
                  <>
                    <dt>Only on</dt>
                    <dd className="wrap">{execution.runners.join(", ")}</dd>
                  </>
                )}
                {execution.bound_runners && (
                  <>
                    <dt>Bound to</dt>
                    <dd className="wrap">
                      {execution.bound_runners.join(", ")}, where the run before it ran
                    </dd>
                  </>
                )}
                {execution.done_runners && (
                  <>
                    <dt>Left out</dt>
                    <dd className="wrap">
                      {execution.done_runners.join(", ")}, where it had succeeded
                    </dd>
                  </>
                )}
                <dt>Runs for</dt>
                <dd>
                  <ClockTime at={periodOf(execution)} />
                </dd>
                <dt>Due</dt>
                <dd>
                  <ClockTime at={execution.due} />
                </dd>
                {execution.since && (
                  <>
                    <dt>Window from</dt>
                    <dd>
                      <ClockTime at={execution.since} />
                    </dd>
                  </>
                )}
                <Values label="Parameters" values={execution.params} />
                <Values label="Inherited" values={execution.inherited} />
                <Values label="Outputs" values={execution.outputs} />
                {execution.started_at && (
                  <>
                    <dt>Started</dt>
                    <dd>
                      <ClockTime at={execution.started_at} />
                    </dd>
                  </>
                )}
                {execution.finished_at && (
                  <>
                    <dt>Ended</dt>
                    <dd>
                      <ClockTime at={execution.finished_at} />
                    </dd>
                  </>
                )}
                {execution.node && (
                  <>
                    <dt>Node</dt>
                    <dd>{execution.node}</dd>
                  </>
                )}
              </dl>
            </Panel>
            {sentRequest.data?.request && (live || execution.attempts.length > 0) && (
              <Panel
                title={
                  execution.attempts.length > 0 || execution.open_attempt
                    ? "Sent request"
                    : "Request preview"
                }
              >
                {!sentRequest.data.current && (
                  <p className="dim" style={{ margin: "0 0 8px" }}>
                    The job has changed since. This is its current request.
                  </p>
                )}
                <RequestView request={sentRequest.data.request} />
              </Panel>
            )}
          </div>
        </div>
      </div>
    </>
  );
}

function Values({ label, values }: { label: string; values: Record<string, string> | undefined }) {
  return (
    values && (
      <>
        <dt>{label}</dt>
        <dd className="mono wrap">
          {Object.entries(values).map(([name, value]) =>
            value.includes("\n") ? (
              <details key={name}>
                <summary>{`${name} has ${value.split("\n").length.toLocaleString("en")} lines`}</summary>
                <Code text={value} wrap label={`Output ${name}`} maxHeight={260} />
              </details>
            ) : (
              <div key={name}>{`${name}=${value}`}</div>
            ),
          )}
        </dd>
      </>
    )
  );
}

/** Whether a running execution was cancelled, and its target has not confirmed that yet. */
function isCancelling(execution: ExecutionOut): boolean {
  return execution.state === "claimed" && execution.reason !== null;
}

function Actions({ execution }: { execution: ExecutionOut }) {
  const client = useQueryClient();
  const { refusal } = useSession();
  const live = execution.finished_at === null;
  const showError = (error: unknown) => showFailure("Action failed", error);
  const cancel = useMutation({
    mutationFn: ({ force, note }: { force?: true; note?: string | null }) =>
      jobMutations.cancel(execution.id, force, note),
    onSuccess: (after) =>
      after.finished_at && client.setQueryData(executionQuery(execution.id).queryKey, after),
    onError: showError,
    onSettled: () => client.invalidateQueries({ queryKey: [queryKeys.execution] }),
  });
  const askToCancel = () =>
    askForNote({
      title: "Cancel this run?",
      labels: { confirm: "Cancel run", cancel: "Keep it" },
      danger: true,
      onConfirm: (note) => cancel.mutate({ note }),
    });
  const confirmForce = () =>
    askForNote({
      title: "End this run without confirmation?",
      text: "The work may still be running, and the next run may overlap with it.",
      labels: { confirm: "End run", cancel: "Keep waiting" },
      danger: true,
      onConfirm: (note) => cancel.mutate({ force: true, note }),
    });
  return (
    <div className="actions">
      <Button
        variant="default"
        component={Link}
        to={`${jobPath({ id: execution.job_id })}?tab=history`}
        leftSection={<IconArrowBack size={15} aria-hidden="true" />}
      >
        History
      </Button>
      <WorkActions execution={execution} />
      <RetryNow run={execution} />
      {live && (
        <Guarded reason={refusal("cancel")}>
          {(disabled) => (
            <Button.Group>
              <Button
                color="red.8"
                leftSection={<IconBan size={15} aria-hidden="true" />}
                loading={cancel.isPending}
                disabled={disabled}
                onClick={() => (isCancelling(execution) ? confirmForce() : cancel.mutate({}))}
              >
                {isCancelling(execution) ? "Force cancel" : "Cancel"}
              </Button>
              {!isCancelling(execution) && (
                <Button
                  variant="default"
                  px={8}
                  aria-label="Stop with a note"
                  data-tip="Cancel with a note"
                  disabled={disabled}
                  onClick={askToCancel}
                >
                  <IconNote size={16} aria-hidden="true" />
                </Button>
              )}
            </Button.Group>
          )}
        </Guarded>
      )}
    </div>
  );
}
