"""The ``tocsin jobs create`` command, which creates a job from command-line options."""

from functools import partial
from typing import Annotated

import typer

from tocsin.cli.common.number_options import EXPECT_HELP, USUAL_HELP
from tocsin.cli.common.parameters import (
    DEFAULT_SERVER,
    DETAILS_PANEL,
    SCHEDULE_PANEL,
    Anchor,
    AsJson,
    At,
    BusinessDay,
    Calendar,
    Cron,
    Description,
    EndsAt,
    Every,
    Jitter,
    Metadata,
    OnCalendar,
    Repeat,
    Server,
    StartsAt,
    Tags,
    Timezone,
    WhenClosed,
    complete_choices,
)
from tocsin.cli.jobs.definition import OPTIONS, PRESETS, build_job_definition
from tocsin.cli.jobs.details import print_confirmation
from tocsin.cli.jobs.parents import print_pairing
from tocsin.cli.remote.api import call_api
from tocsin.cli.remote.completion import complete_runner_labels
from tocsin.cli.remote.errors import errors_with_option_names

_target = partial(
    typer.Option,
    rich_help_panel="Target (one of --url, --command, --sqs, --amqp, --log, --function)",
)
_command = partial(typer.Option, rich_help_panel="Command")
_parents = partial(typer.Option, rich_help_panel="Dependencies")
_policy = partial(typer.Option, rich_help_panel="Policies")
_parameter = partial(typer.Option, rich_help_panel="Parameters")
_detail = partial(typer.Option, rich_help_panel=DETAILS_PANEL)


def create(
    *,
    name: Annotated[
        str | None, typer.Argument(metavar="NAME", help="Unique name. Default: the job's id.")
    ] = None,
    cron: Cron = None,
    oncalendar: OnCalendar = None,
    every: Every = None,
    at: At = None,
    on_demand: Annotated[
        bool,
        typer.Option(
            "--on-demand",
            help="No schedule: run only when triggered.",
            rich_help_panel=SCHEDULE_PANEL,
        ),
    ] = False,
    timezone: Timezone = None,
    calendar: Calendar = None,
    when_closed: WhenClosed = None,
    business_day: BusinessDay = None,
    repeat: Repeat = None,
    anchor: Anchor = None,
    starts_at: StartsAt = None,
    ends_at: EndsAt = None,
    jitter: Jitter = None,
    after: Annotated[
        list[str] | None,
        _parents(
            help="Wait for a job or monitor:NAME; missed:NAME runs only if that monitor misses a "
            "run. Repeatable; '' for none.",
            metavar="PARENT",
        ),
    ] = None,
    wait: Annotated[
        str | None,
        _parents(help="How long a run waits. Default: until the next.", metavar="DURATION"),
    ] = None,
    on_failure: Annotated[
        str | None,
        _parents(help="Trigger this job after each failed run; '' for none.", metavar="JOB"),
    ] = None,
    url: Annotated[str | None, _target(help="URL to call.", metavar="URL")] = None,
    method: Annotated[
        str | None,
        _target(
            "--method",
            "-X",
            help="HTTP method. Default: POST.",
            metavar="METHOD",
            autocompletion=complete_choices("GET", "POST", "PUT", "PATCH", "DELETE", "HEAD"),
        ),
    ] = None,
    header: Annotated[
        list[str] | None, _target("--header", "-H", help="A header; repeatable.", metavar="K:V")
    ] = None,
    body: Annotated[
        str | None,
        _target(
            "--body",
            "-d",
            help="JSON body; @FILE reads it from a file, @- from standard input.",
            metavar="JSON|@FILE",
        ),
    ] = None,
    body_text: Annotated[
        str | None,
        _target(help="Text body, sent unchanged; @FILE reads a file.", metavar="TEXT|@FILE"),
    ] = None,
    body_base64: Annotated[
        str | None,
        _target(help="Binary body in base64; @FILE reads a file.", metavar="BASE64|@FILE"),
    ] = None,
    timeout: Annotated[
        str | None, _target(help="Timeout of one attempt.", metavar="DURATION")
    ] = None,
    redirects: Annotated[
        int | None,
        _target(
            help="Maximum redirects to follow. 301, 302 and 303 turn a POST into a GET without a "
            "body."
        ),
    ] = None,
    deferred: Annotated[
        str | None,
        _target(
            help="Treat a 202 response as running, and wait this long for the result to be "
            "reported; or off.",
            metavar="DEADLINE",
        ),
    ] = None,
    bearer: Annotated[
        str | None,
        _target(help="Send the value of this secret as a bearer token.", metavar="SECRET"),
    ] = None,
    basic: Annotated[
        str | None,
        _target(
            help="Send a user name, and the value of this secret as the password.",
            metavar="USER:SECRET",
        ),
    ] = None,
    credential: Annotated[
        str | None, _target(help="Authenticate with this named credential.", metavar="NAME")
    ] = None,
    sign_with: Annotated[
        str | None,
        _target(
            help="Sign with the value of this secret instead of the namespace's key.",
            metavar="SECRET",
        ),
    ] = None,
    sqs: Annotated[
        str | None, _target(help="Send to this SQS queue, with --credential.", metavar="URL")
    ] = None,
    message_group: Annotated[
        str | None, _target(help="SQS message group. FIFO default: the job's id.", metavar="TEXT")
    ] = None,
    amqp: Annotated[
        str | None, _target(help="Publish to this RabbitMQ broker, with --basic.", metavar="URL")
    ] = None,
    exchange: Annotated[str | None, _target(help="RabbitMQ exchange.", metavar="NAME")] = None,
    routing_key: Annotated[
        str | None,
        _target(help="Routing key; without --exchange, the queue's name.", metavar="KEY"),
    ] = None,
    log: Annotated[
        str | None, _target(help="Log this line instead of making a call.", metavar="TEXT")
    ] = None,
    function: Annotated[
        str | None, _target(help="Run this function of an embedded node.", metavar="PROGRAM/NAME")
    ] = None,
    success: Annotated[
        list[str] | None,
        _target(
            help="Status codes that count as success: 2xx,404 or 200-204; repeatable.",
            metavar="CODES",
        ),
    ] = None,
    expect: Annotated[list[str] | None, _target(help=EXPECT_HELP, metavar="BOUND")] = None,
    usual: Annotated[list[str] | None, _target(help=USUAL_HELP, metavar="NAME")] = None,
    output: Annotated[
        list[str] | None,
        _target(
            help="A value that each run gives in the file $TOCSIN_OUTPUT_NAME, or in JSON; "
            "repeatable; '' for none.",
            metavar="NAME",
        ),
    ] = None,
    failure_keyword: Annotated[
        list[str] | None,
        _target(
            help="Fail if the response or output has it; repeatable; '' for none.", metavar="TEXT"
        ),
    ] = None,
    success_keyword: Annotated[
        list[str] | None,
        _target(help="Fail unless it has one of these; repeatable; '' for none.", metavar="TEXT"),
    ] = None,
    command: Annotated[
        str | None,
        _command(help="Run this command of a runner's file; with --shell, text.", metavar="NAME"),
    ] = None,
    script: Annotated[
        str | None,
        _command(help="Run the script in this file; - is standard input.", metavar="FILE"),
    ] = None,
    runner: Annotated[
        list[str] | None,
        _command(
            help="A name or label that the runner must have; repeatable.",
            metavar="LABEL",
            autocompletion=complete_runner_labels,
        ),
    ] = None,
    all_runners: Annotated[
        bool | None,
        _command(
            "--all-runners/--one-runner", help="Run on every matching runner. Default: on one."
        ),
    ] = None,
    at_once: Annotated[
        int | None,
        _command(
            help="With --all-runners: run on N hosts at a time, and stop at a failure; 0 for all.",
            metavar="N",
        ),
    ] = None,
    same_runner: Annotated[
        bool | None,
        _command(
            "--same-runner/--any-runner",
            help="Run on the host of the parent's or the failed run. Default without a schedule.",
        ),
    ] = None,
    shell: Annotated[
        str | None, _command(help="Run --command with this shell, such as /bin/sh.", metavar="PATH")
    ] = None,
    arg: Annotated[
        list[str] | None, _command(help="An argument; repeatable.", metavar="TEXT")
    ] = None,
    env: Annotated[
        list[str] | None, _command(help="An environment variable; repeatable.", metavar="K=V")
    ] = None,
    user: Annotated[
        str | None, _command(help="For a script: run as this user.", metavar="NAME")
    ] = None,
    directory: Annotated[
        str | None, _command(help="For a script: the working directory.", metavar="PATH")
    ] = None,
    stdin: Annotated[
        str | None, _command(help="Standard input; @FILE reads a file.", metavar="TEXT|@FILE")
    ] = None,
    exit_codes: Annotated[
        list[str] | None, _command(help="Exit statuses that count as success.", metavar="0,24")
    ] = None,
    kill_after: Annotated[
        str | None, _command(help="Time between TERM and KILL.", metavar="DURATION")
    ] = None,
    keep_background: Annotated[
        bool | None,
        _command(
            "--keep-background/--no-keep-background",
            help="For a script: let what it starts with & go on. Default: stop that, and fail.",
        ),
    ] = None,
    start_timeout: Annotated[
        str | None,
        _command(
            help="How long to wait for a runner. Default: 5m, or up to 1h for a scheduled run.",
            metavar="DURATION",
        ),
    ] = None,
    preset: Annotated[
        str | None,
        _policy(
            help="Which runs matter? latest: only the latest; every: each one; never-twice: each, "
            "and none may repeat.",
            metavar="ANSWER",
            autocompletion=complete_choices(*PRESETS),
        ),
    ] = None,
    max_attempts: Annotated[
        int | None, _policy(help="Maximum attempts, including the first.")
    ] = None,
    retry_initial: Annotated[
        str | None, _policy(help="Delay before the first retry.", metavar="DURATION")
    ] = None,
    retry_factor: Annotated[float | None, _policy(help="Backoff multiplier.")] = None,
    retry_max: Annotated[
        str | None, _policy(help="Maximum delay before a retry.", metavar="DURATION")
    ] = None,
    retry_jitter: Annotated[
        float | None, _policy(help="Random variation of retry delays, 0 to 1.")
    ] = None,
    retry_on: Annotated[
        list[str] | None,
        _policy(help="Errors to retry, such as timeout,5xx,429; repeatable.", metavar="KINDS"),
    ] = None,
    heartbeat_timeout: Annotated[
        str | None,
        _policy(
            help="With --deferred or --command: the longest time without a report. Default for "
            "commands: 1m.",
            metavar="DURATION",
        ),
    ] = None,
    on_silence: Annotated[
        str | None,
        _policy(
            help="After that time. --deferred: fail (default) or wait. --command: wait (default) "
            "or retry, which may run it twice at once.",
            metavar="POLICY",
            autocompletion=complete_choices("fail", "wait", "retry"),
        ),
    ] = None,
    misfire: Annotated[
        str | None,
        _policy(
            help="Policy for overdue runs, such as after an outage.",
            metavar="latest|all|skip",
            autocompletion=complete_choices("latest", "all", "skip"),
        ),
    ] = None,
    misfire_grace: Annotated[
        str | None,
        _policy(help="Delay after which a run counts as overdue.", metavar="DURATION"),
    ] = None,
    misfire_max: Annotated[
        int | None, _policy(help="With --misfire all: maximum overdue runs to start.")
    ] = None,
    overlap: Annotated[
        str | None,
        _policy(
            help="If an earlier run has not ended: allow, skip, queue or replace.",
            metavar="POLICY",
            autocompletion=complete_choices("allow", "skip", "queue", "replace"),
        ),
    ] = None,
    pool: Annotated[
        str | None,
        _policy(
            help="Share this pool's limits on concurrency and rate; '' for none.", metavar="NAME"
        ),
    ] = None,
    delivery: Annotated[
        str | None,
        _policy(
            help="at-least-once, or at-most-once: never repeat an attempt whose outcome is "
            "unknown.",
            metavar="MODE",
            autocompletion=complete_choices("at-least-once", "at-most-once"),
        ),
    ] = None,
    track: Annotated[
        str | None,
        _policy(
            help="every: list the periods that are not done; latest: do not; '' to unset.",
            metavar="MODE",
            autocompletion=complete_choices("every", "latest"),
        ),
    ] = None,
    retention: Annotated[
        str | None,
        _policy(help="Keep its runs this long; '' for the server's settings.", metavar="DURATION"),
    ] = None,
    success_retention: Annotated[
        str | None,
        _policy(help="Delete successful runs sooner; '' to unset.", metavar="DURATION"),
    ] = None,
    param: Annotated[
        list[str] | None,
        _parameter(
            help="Declare {{ param.NAME }}, which a trigger may set; repeatable; '' for none.",
            metavar="NAME[=DEFAULT]",
        ),
    ] = None,
    param_pattern: Annotated[
        list[str] | None, _parameter(help="What a value must match.", metavar="NAME=REGEX")
    ] = None,
    param_choices: Annotated[
        list[str] | None, _parameter(help="The only values that it can have.", metavar="NAME=A,B")
    ] = None,
    param_path: Annotated[
        list[str] | None,
        _parameter(help="Where a webhook's JSON has it, such as data.id.", metavar="NAME=PATH"),
    ] = None,
    inherit: Annotated[
        list[str] | None,
        _parameter(help="Take its value from the parent's or the failed run.", metavar="NAME"),
    ] = None,
    no_inherit: Annotated[
        list[str] | None, _parameter(help="Do not, although that run has it.", metavar="NAME")
    ] = None,
    description: Description = None,
    owner: Annotated[
        str | None, _detail(help="Responsible person or team; '' for none.", metavar="TEXT")
    ] = None,
    link: Annotated[
        list[str] | None,
        _detail(
            help="A URL for alerts, such as a runbook; repeatable; '' for none.",
            metavar="TITLE=URL",
        ),
    ] = None,
    notify_output: Annotated[
        list[str] | None,
        _detail(
            help="Send each run's output, if any, to this channel; repeatable; '' for none.",
            metavar="CHANNEL",
        ),
    ] = None,
    tag: Tags = None,
    metadata: Metadata = None,
    idempotency_key: Annotated[
        str | None,
        typer.Option(
            help="Repeating the command with this key returns the same job.",
            metavar="KEY",
            rich_help_panel=DETAILS_PANEL,
        ),
    ] = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Create a job.

    tocsin jobs create ping --every 5m --url https://example.com/hook
    """
    definition = build_job_definition(locals())
    headers = {} if idempotency_key is None else {"Idempotency-Key": idempotency_key}
    with errors_with_option_names(OPTIONS):
        job = call_api(server, "POST", "/jobs", body=definition, headers=headers)
    print_confirmation("created", job, as_json=as_json)
    if not as_json:
        print_pairing(server, job)
