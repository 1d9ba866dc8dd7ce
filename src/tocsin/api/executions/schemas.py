"""Response schemas for executions and attempts."""

from typing import Annotated, Any, Literal, NotRequired

from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.http.schemas import Instant, page_schema
from tocsin.api.pools.schemas import PoolWaitOut
from tocsin.domain.deferred.attempts import Phase
from tocsin.domain.executions.model import ErrorKind, Reason, State, TriggerKind


class AttemptTimings(TypedDict):
    """Phases of a call in milliseconds; null if the phase did not happen.

    `proxy_ms`, the wait for a proxy to connect, is present only for calls through a proxy.
    """

    dns_ms: float | None
    connect_ms: float | None
    proxy_ms: NotRequired[float | None]
    tls_ms: float | None
    first_byte_ms: float | None
    total_ms: float | None


class AttemptResponse(TypedDict):
    """The beginning of a response body."""

    excerpt: str
    truncated: bool


class AttemptStep(TypedDict):
    """One HTTP request in the redirect chain of an attempt."""

    method: str
    url: Annotated[str, Field(description="The query is omitted.")]
    status: Annotated[int | None, Field(description="Null if there was no response.")]


class AttemptOut(TypedDict):
    """One attempt to call a job's target.

    `send_delay_ms` is the time from `started_at` until the request was written, such as for
    connecting. It counts towards the start delay, and is present only if it is at least 1.
    `steps` lists the HTTP requests in order, and is present only if a redirect was followed.
    `details` holds results specific to the target kind, if there are any.
    `started` is present, and false, only if no runner started the command.
    `sent` is present, and false, only if no byte of the call was sent.
    `early` is present if a trigger started a failed attempt early, so that it does not count.
    `router_timeout` is present if a status 502 or 503 came so late that it counts as a 504.
    """

    number: int
    started_at: Instant
    duration_ms: float
    send_delay_ms: NotRequired[int]
    http_status: int | None
    error_kind: ErrorKind | None
    error: str | None
    node: str
    timings: AttemptTimings | None
    response: AttemptResponse | None
    steps: NotRequired[list[AttemptStep]]
    details: NotRequired[dict[str, Any]]
    started: NotRequired[bool]
    sent: NotRequired[bool]
    early: NotRequired[bool]
    router_timeout: NotRequired[bool]


class AwaitedParentOut(TypedDict):
    """The result that a run needs from one of its job's parents."""

    kind: Literal["job", "monitor"]
    id: str
    name: str
    on: Literal["succeeded", "missed"]
    fire_time: Annotated[
        Instant | None, Field(description="The parent's scheduled time whose result counts.")
    ]
    since: Annotated[
        Instant | None, Field(description="If set, any result from this time on counts too.")
    ]
    met: bool


class ExecutionSummary(TypedDict):
    """An execution without its attempts."""

    id: str
    job_id: str
    job_name: str
    job_version: int
    fire_time: Instant
    due: Annotated[
        Instant, Field(description="When the run was due; the start delay counts from here.")
    ]
    trigger: TriggerKind
    state: State
    reason: Annotated[
        Reason | None,
        Field(
            description="While waiting: `upstream` if it waits for its parents. While running: a "
            "cancellation that the target has not confirmed."
        ),
    ]
    reason_text: NotRequired[Annotated[str, Field(description="`reason` in words, if it is set.")]]
    queued: Annotated[bool, Field(description="Waits for older executions of its job to end.")]
    available_at: Annotated[
        Instant | None,
        Field(description="While waiting: when it may start, or null for a pool or parents."),
    ]
    skipped_until: Annotated[
        Instant | None, Field(description="The last scheduled time of a skipped range.")
    ]
    skipped_count: Annotated[int | None, Field(description="Number of runs, if more than one.")]
    retry_of: str | None
    attempt_count: int
    started_at: Annotated[Instant | None, Field(description="When the first call started.")]
    finished_at: Instant | None
    duration_ms: Annotated[
        float | None, Field(description="From the first call's start to the last one's end.")
    ]
    lateness_ms: int | None
    http_status: Annotated[int | None, Field(description="Of the last attempt.")]
    error_kind: Annotated[ErrorKind | None, Field(description="Of the last attempt.")]
    error: Annotated[str | None, Field(description="Of the last attempt.")]
    node: Annotated[str | None, Field(description="Of the last attempt.")]
    peak_memory_bytes: NotRequired[
        Annotated[int, Field(description="Of a command: the most over its attempts and runners.")]
    ]
    repair: NotRequired[Annotated[bool, Field(description="True for a backfill run of a repair.")]]
    parents: NotRequired[list[AwaitedParentOut]]
    wait_until: NotRequired[
        Annotated[Instant, Field(description="While it waits for its parents: the deadline.")]
    ]


class OpenAttemptOut(TypedDict):
    """An attempt that is still running outside Tocsin. It is added to `attempts` when it ends."""

    number: int
    phase: Annotated[
        Phase, Field(description="`waiting` for a worker, `calling` the target, or `running`.")
    ]
    waits_for: Annotated[str | None, Field(description="While waiting: the worker it needs.")]
    started_at: Instant
    heartbeat_at: Annotated[Instant | None, Field(description="When it last reported.")]
    deadline_at: Instant | None
    silent: Annotated[bool, Field(description="Its heartbeat is overdue; the outcome is unknown.")]
    details: dict[str, Any]


class AttemptDescriptionOut(TypedDict):
    """An execution's open or last attempt, in the same terms for every kind of target."""

    kind: Annotated[str, Field(description="The kind of the job's target.", examples=["command"])]
    host: Annotated[
        str | None,
        Field(description="Where it ran. Null for a call whose job has been changed since."),
    ]
    started_at: Annotated[Instant | None, Field(description="Null unless the work has begun.")]
    waiting_for: Annotated[str | None, Field(description="What must take it before it begins.")]
    result: Annotated[str | None, Field(examples=["HTTP 503", "exit status 2"])]
    cause: Annotated[str | None, Field(description="Why it failed, in one line.")]
    warning: Annotated[str | None, Field(description="What to know even after a success.")]


class NextAttemptOut(TypedDict):
    """The retry that a run waits for."""

    number: int
    at: Annotated[Instant | None, Field(description="Null while it waits for its pool.")]
    label: Annotated[str, Field(examples=["attempt 3 of 6"])]


class OutputExcerptOut(TypedDict):
    """Up to 2,000 characters of the latest attempt's output or response, as in alerts."""

    text: str
    is_end: Annotated[bool, Field(description="Whether it is the end, rather than the beginning.")]


class RetriesOut(TypedDict):
    """The result of a bulk retry or its dry run."""

    found: Annotated[int, Field(description="Runs not yet retried; each is started or left out.")]
    more: Annotated[bool, Field(description="Whether there are others.")]
    jobs: Annotated[int, Field(description="Number of jobs affected.")]
    at_most_once: Annotated[
        int, Field(description="Executions of at-most-once jobs, which may be unsafe to repeat.")
    ]
    uncertain: Annotated[
        int,
        Field(
            description="Further periods, which may have succeeded. "
            "Only `repeat_uncertain` retries them."
        ),
    ]
    started: int
    left_out: Annotated[
        int,
        Field(
            description="Those that cannot be retried now, usually as their job's queue is full."
        ),
    ]


class HandlerOut(TypedDict):
    """What has become of a failed run's `on_failure`."""

    execution_id: Annotated[str | None, Field(description="The handler's run, if it got one.")]
    reason: Annotated[str | None, Field(description="Why the handler did not start, if so.")]
    reason_text: str | None


class StarterOut(TypedDict):
    """Who has requested a run."""

    type: Annotated[str, Field(description="`user`, `key`, or `hook` for a trigger URL.")]
    name: str


class ExecutionOut(ExecutionSummary):
    """One run of a job, with all its attempts.

    An execution that is listed or read has `latest_attempt` once it has an attempt. One that is
    read by its id also has `output_excerpt`, `open_attempt` while it is deferred, and `pool_wait`
    while it waits for a pool. The response to the retry of a skipped range has `retries`.
    """

    attempts: list[AttemptOut]
    started_by: NotRequired[
        Annotated[StarterOut, Field(description="For a retry or repair, who has asked for that.")]
    ]
    has_body: NotRequired[
        Annotated[bool, Field(description="A trigger's body has replaced that of the job.")]
    ]
    outage: NotRequired[
        Annotated[str, Field(description="In words, the outage that has skipped or delayed it.")]
    ]
    params: NotRequired[dict[str, str]]
    inherited: NotRequired[
        Annotated[dict[str, str], Field(description="The values that it took with `inherit`.")]
    ]
    outputs: NotRequired[
        Annotated[
            dict[str, str],
            Field(description="What it gave for `outputs`. Line breaks separate several values."),
        ]
    ]
    bound_runners: NotRequired[
        Annotated[list[str], Field(description="The hosts to which `same_runner` has bound it.")]
    ]
    since: NotRequired[Annotated[Instant, Field(description="The value of `{{ since }}`.")]]
    original_fire_time: NotRequired[
        Annotated[Instant, Field(description="The past scheduled time that it runs, if any.")]
    ]
    runners: NotRequired[
        Annotated[list[str], Field(description="The runners to which its trigger limited it.")]
    ]
    done_runners: NotRequired[
        Annotated[list[str], Field(description="Left out, as they had done this work already.")]
    ]
    handler: NotRequired[HandlerOut]
    handles: NotRequired[
        Annotated[str, Field(description="The failed run whose `on_failure` has triggered it.")]
    ]
    next_attempt: NotRequired[NextAttemptOut]
    latest_attempt: NotRequired[AttemptDescriptionOut]
    output_excerpt: NotRequired[OutputExcerptOut]
    open_attempt: NotRequired[OpenAttemptOut]
    pool_wait: NotRequired[PoolWaitOut]
    retries: NotRequired[RetriesOut]


class OutputChunkOut(TypedDict):
    """One chunk of an execution's output, with its position."""

    offset: Annotated[int, Field(description="Its position in bytes.")]
    omitted: Annotated[int, Field(description="Bytes before it that were not kept.")]
    attempt: int
    text: str


class OutputOut(TypedDict):
    """A page of an execution's output."""

    items: list[OutputChunkOut]
    next_offset: Annotated[int, Field(description="The `offset` of the next request.")]
    more: Annotated[bool, Field(description="Whether more output is already stored.")]
    state: Annotated[State, Field(description="Of the execution.")]


ExecutionPage = page_schema("ExecutionPage", ExecutionOut, "A page of executions.")
