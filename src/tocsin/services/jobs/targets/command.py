"""The fields and the validation of ``command`` targets."""

import re
from typing import Annotated, Final, Literal

from pydantic import Field

from tocsin.domain.calls.placeholders import DATE_NAMES, NAMES, Template
from tocsin.domain.deferred.settings import OnSilence
from tocsin.domain.executions.keywords import keywords_from_json
from tocsin.domain.instant import DAY, HOUR, SECOND, Millis
from tocsin.domain.runners.command_runs import MAX_RUNNERS
from tocsin.domain.runners.model import COMMAND_NAME, LABEL, LABEL_RULE, MAX_LABELS
from tocsin.domain.targets.command import HEARTBEAT_TIMEOUT, START_TIMEOUT, CommandTarget
from tocsin.services.common.durations import read_optional_duration
from tocsin.services.common.schemas import Duration
from tocsin.services.common.validation import AS_TEXT
from tocsin.services.jobs.targets.base import Problems, TargetDefaults, TargetSchema, target_problem
from tocsin.services.jobs.targets.http_schema import TIMEOUT_DESCRIPTION, KeywordsIn, KeywordsOut
from tocsin.standalone.runner.shebang import read_shebang

MAX_TEXT: Final = 65_536
MAX_TIMEOUT: Millis = 30 * DAY
MAX_START_TIMEOUT: Millis = 7 * DAY

_VARIABLE = re.compile(r"[A-Za-z_][A-Za-z0-9_]{0,127}")
_USER = re.compile(r"[A-Za-z0-9_][A-Za-z0-9._@$-]{0,63}")
_NAME = "|".join(
    [*NAMES, r"(?:secret|param)\.[\w-]+", *(rf"{name} ?[+-] ?\d+" for name in DATE_NAMES)]
)
_PLACEHOLDER = re.compile(rf"\{{\{{\s*({_NAME})\s*\}}\}}")

_Value = Annotated[str, Field(max_length=8_192), AS_TEXT]


class _RequestFields(KeywordsIn, total=False):
    command: Annotated[
        str | None,
        Field(
            min_length=1,
            max_length=MAX_TEXT,
            description="The name of a command in the runner's file, or a script.",
            examples=["backup"],
        ),
    ]
    runner: Annotated[
        list[Annotated[str, Field(max_length=100)]] | None,
        Field(max_length=MAX_LABELS, description="Labels or a name. A runner must have them all."),
    ]
    all_runners: Annotated[
        bool | None, Field(description="Run on every matching runner instead of one.")
    ]
    at_once: Annotated[
        int | None,
        Field(
            ge=1,
            le=MAX_RUNNERS,
            description="With `all_runners`: how many hosts run at a time, in the order of their "
            "names. After a failure, no further host starts.",
        ),
    ]
    same_runner: Annotated[
        bool | None,
        Field(
            description="Run on the host of the parent's run, or of the failed run, if `runner` "
            "selects that host. By default true for a job without a schedule of its own."
        ),
    ]
    shell: Annotated[
        str | None,
        Field(
            max_length=4_096,
            description="Makes the command a script. Default: the program of its `#!` line.",
            examples=["/bin/sh"],
        ),
    ]
    args: Annotated[
        list[_Value] | None, Field(max_length=100, description="Arguments, with placeholders.")
    ]
    env: Annotated[
        dict[str, _Value] | None,
        Field(max_length=100, description="Environment variables, with placeholders."),
    ]
    user: Annotated[str | None, Field(max_length=64, description="With `shell`: the account.")]
    directory: Annotated[
        str | None, Field(max_length=4_096, description="With `shell`: the working directory.")
    ]
    stdin: Annotated[str | None, Field(max_length=MAX_TEXT, description="Standard input.")]
    timeout: Annotated[Duration, Field(description=TIMEOUT_DESCRIPTION)]
    kill_after: Annotated[Duration, Field(description="Between TERM and KILL; up to 1 h.")]
    keep_background: Annotated[
        bool | None,
        Field(description="With `shell`: let the script's processes go on after it has exited."),
    ]
    exit_codes: Annotated[
        list[Annotated[int, Field(ge=0, le=255)]] | None,
        Field(min_length=1, max_length=256, description="Exit statuses that mean success."),
    ]
    start_timeout: Annotated[
        Duration,
        Field(description="How long a run waits for a runner: 5m, or up to 1h if it is scheduled."),
    ]
    heartbeat_timeout: Annotated[
        Duration, Field(description="Time without a runner until an incident; by default 1m.")
    ]
    on_silence: Annotated[
        Literal["wait", "retry", "fail"] | None,
        Field(
            description="`retry` starts the command again, although it may still be running. "
            "`fail` means the same."
        ),
    ]


class _ResponseFields(KeywordsOut, total=False):
    command: str
    runner: list[str]
    all_runners: bool
    at_once: int
    same_runner: bool
    shell: str
    args: list[str]
    env: dict[str, str]
    user: str
    directory: str
    stdin: str
    timeout: Annotated[str, Field(examples=["1h30m"])]
    kill_after: str
    keep_background: bool
    exit_codes: list[int]
    start_timeout: str
    heartbeat_timeout: str
    on_silence: Literal["wait", "retry"]


def _read_target(data: _RequestFields, problems: Problems, _: TargetDefaults) -> CommandTarget:
    def duration(name: str, low: Millis, high: Millis) -> Millis | None:
        return read_optional_duration(data, f"target.{name}", low, high, problems)

    codes, line = data.get("exit_codes"), read_shebang(str(data["command"]))
    target = CommandTarget(
        command=str(data["command"]),
        runner=tuple(dict.fromkeys(data.get("runner") or ())),
        all_runners=bool(data.get("all_runners")),
        at_once=data.get("at_once"),
        same_runner=data.get("same_runner"),
        shell=line.shell if line and data.get("shell") is None else data.get("shell"),
        args=tuple(data.get("args") or ()),
        env=data.get("env") or {},
        user=data.get("user"),
        directory=data.get("directory"),
        stdin=data.get("stdin"),
        timeout=duration("timeout", 1, MAX_TIMEOUT),
        kill_after=duration("kill_after", 0, HOUR),
        keep_background=bool(data.get("keep_background")),
        exit_codes=None if codes is None else tuple(dict.fromkeys(codes)),
        keywords=keywords_from_json(data),
        start_timeout=duration("start_timeout", SECOND, MAX_START_TIMEOUT) or START_TIMEOUT,
        heartbeat_timeout=duration("heartbeat_timeout", 5 * SECOND, DAY) or HEARTBEAT_TIMEOUT,
        on_silence=OnSilence(data.get("on_silence") or OnSilence.WAIT),
    )
    _check_runner_selection(target, problems)
    _check_templates(target, problems)
    (_check_named_command if target.shell is None else _check_shell_command)(target, problems)
    return target


def _check_runner_selection(target: CommandTarget, problems: Problems) -> None:
    if not target.runner:
        message = 'is required: the name or the labels of a runner, such as ["db"]'
        problems.append(target_problem("runner", message, "required"))
    problems += [
        target_problem(f"runner.{index}", f"must be a valid label: {LABEL_RULE}", "pattern")
        for index, label in enumerate(target.runner)
        if not LABEL.fullmatch(label)
    ]
    if target.at_once is not None and not target.all_runners:
        message = "needs all_runners, because the command otherwise runs on only one host"
        problems.append(target_problem("at_once", message, "conflict"))
    if target.all_runners and target.on_silence is OnSilence.FAIL:
        message = "must be wait with all_runners, because no other runner can take over"
        problems.append(target_problem("on_silence", message, "conflict"))


def _check_templates(target: CommandTarget, problems: Problems) -> None:
    texts = {f"args.{index}": text for index, text in enumerate(target.args)}
    for name, value in target.env.items():
        if _VARIABLE.fullmatch(name):
            texts[f"env.{name}"] = value
        else:
            message = "must be a variable name: a letter or _, then up to 127 letters, digits and _"
            problems.append(target_problem(f"env.{name[:100]}", message, "pattern"))
    for field, text in texts.items():
        try:
            Template.parse(text)
        except ValueError as error:
            problems.append(target_problem(field, str(error), "placeholder"))
    # Other braces stay literal, as in `docker ps --format '{{.ID}}'`.
    literal = {"command": target.command, "stdin": target.stdin, "directory": target.directory}
    for field, value_or_none in literal.items():
        if found := _PLACEHOLDER.search(value_or_none or ""):
            message = (
                f"cannot contain {{{{ {found[1][:64]} }}}}; pass it in args or env, "
                'and read it as "$1" or "$NAME"'
            )
            problems.append(target_problem(field, message, "placeholder"))


def _check_named_command(target: CommandTarget, problems: Problems) -> None:
    if not COMMAND_NAME.fullmatch(target.command):
        message = (
            "must be the name of a command in a runner's file (up to 128 letters, digits, '.', "
            "'_' and '-'); begin a script with #!/bin/bash, or set shell"
        )
        problems.append(target_problem("command", message, "pattern"))
    problems += [
        target_problem(name, "needs shell; for a named command, the runner sets it", "conflict")
        for name, value in (
            ("user", target.user),
            ("directory", target.directory),
            ("keep_background", target.keep_background or None),
        )
        if value is not None
    ]


def _check_shell_command(target: CommandTarget, problems: Problems) -> None:
    for name, path, example in (
        ("shell", target.shell, "/bin/sh"),
        ("directory", target.directory, "/srv/app"),
    ):
        if path is not None and not path.startswith("/"):
            message = f"must be an absolute path, such as {example}"
            problems.append(target_problem(name, message, "pattern"))
    if target.user is not None and not _USER.fullmatch(target.user):
        problems.append(target_problem("user", "must be a user name, such as postgres", "pattern"))


SCHEMA = TargetSchema(
    kind=CommandTarget.kind,
    request=_RequestFields,
    response=_ResponseFields,
    read=_read_target,
    not_inherited=("timeout",),  # The 30 s of a call would kill a backup.
)
