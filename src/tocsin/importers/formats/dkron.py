"""Import Dkron jobs from the response to ``GET /v1/jobs``."""

import json
import re
import shlex
from collections import defaultdict, deque
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from tocsin.importers.commands.systemd import DEFAULT_PATH
from tocsin.importers.entries import NAME_MARKER, ImportedEntry
from tocsin.importers.errors import Untranslatable
from tocsin.importers.fields import (
    as_mapping,
    describe_unknown_fields,
    flatten_documents,
    get_boolean,
    get_choice,
    get_integer,
    get_mapping,
    get_text,
)
from tocsin.importers.formats import known_fields
from tocsin.importers.formats.schedules import convert_go_cron
from tocsin.importers.names import slugify
from tocsin.importers.results import ImportCollector, explain_monitor_fallback
from tocsin.importers.shell.calls import HttpCall
from tocsin.importers.shell.command import parse_argv_call, parse_script_call
from tocsin.importers.shell.parser import check_script_length
from tocsin.importers.targets import ALWAYS_VERIFIED, ANY_FAILURE, LONG_TIMEOUT, NETWORK_ERRORS

FIELD_NAMES = {
    "schedule": "schedule",
    "schedule.timezone": "timezone",
    "target.url": "executor_config.url",
    "target.method": "executor_config.method",
    "target.headers": "executor_config.headers",
    "target.timeout": "executor_config.timeout",
    "success": "executor_config.expectCode",
    "retry.max_attempts": "retries",
    "metadata": "metadata",
}
_HASH_RANGES = (range(60), range(60), range(24), range(1, 29), range(1, 13), range(7))
"""The range of each cron field, from which Dkron's ``~`` picks a value by the job's name."""


class _Parent(NamedTuple):
    """The imported job or monitor that a ``parent_job`` names."""

    position: int
    entry: ImportedEntry
    schedule: dict[str, str]
    """The schedule of the first job in its chain."""


def read_dkron(documents: Iterable[Any], collector: ImportCollector) -> None:
    """Import Dkron jobs, each after its ``parent_job``."""
    collector.field_names = FIELD_NAMES
    children: dict[str, list[tuple[str, Any]]] = defaultdict(list)
    for number, job in enumerate(flatten_documents(documents), 1):
        fields = job if isinstance(job, dict) else {}
        name = str(fields.get("name") or f"job {number}")
        children[str(fields.get("parent_job") or "")].append((name, job))
    parents: deque[tuple[str, _Parent | None]] = deque([("", None)])
    while parents:
        parent_name, parent = parents.popleft()
        for name, job in children.pop(parent_name, ()):
            with collector.skip_on_error(name):
                _import_job(as_mapping(job), name, parent, collector)
            position, entry = len(collector.entries) - 1, collector.entries[-1]
            if isinstance(entry, ImportedEntry):
                schedule = parent.schedule if parent else entry.definition["schedule"]
                parents.append((name, _Parent(position, entry, schedule)))
            if parent and isinstance(entry, ImportedEntry) and entry.kind == "jobs":
                collector.parents[position] = parent.position
            elif parent and parent.entry.kind == "jobs":
                collector.warnings.append(
                    f"{name} stays in Dkron, and stops running when you disable {parent_name} there"
                )
    for parent_name, orphans in children.items():
        for name, _ in orphans:
            reason = "which is not in this file or is not imported"
            collector.skip(name, f"parent_job: it runs after {parent_name!r}, {reason}")


def _find_pause_reason(job: Mapping[str, Any], parent: _Parent | None) -> str:
    if parent and "status" in parent.entry.definition:
        return f"its parent {parent.entry.location} is paused"
    if parent and _read_start_and_end(job):
        return "it follows its parent's schedule, without its own starts_at and expires_at"
    return ""


def _import_job(
    job: Mapping[str, Any], name: str, parent: _Parent | None, collector: ImportCollector
) -> None:
    timezone = get_text(job, "timezone") or collector.options.zone or "UTC"
    common: dict[str, Any] = {
        "description": get_text(job, "displayname"),
        "status": "paused" if get_boolean(job, "disabled") else None,
        # Dkron ignores the schedule of a job that has a parent.
        "schedule": {}
        if parent
        else _convert_schedule(get_text(job, "schedule"), name, timezone)
        | _read_start_and_end(job),
    }
    after = parent and [parent.entry.definition["name"]]
    inherited_pause = _find_pause_reason(job, parent)
    config = get_mapping(job, "executor_config")
    retries = get_integer(job, "retries", 0)
    overlap = get_choice(job, "concurrency", {"allow": None, "forbid": "skip"})
    metadata = get_mapping(job, "metadata")
    executor = get_text(job, "executor").strip().lower()
    known = known_fields.DKRON_HTTP if executor == "http" else known_fields.DKRON_SHELL
    unknown = describe_unknown_fields(job, known)

    def add_job(call: HttpCall, pause_reason: str = "") -> None:
        comments, fields = call.with_scheduler_retries(retries).to_job(common["schedule"])
        fields |= {"overlap": overlap or call.overlap, "metadata": metadata}
        collector.add_job(
            name,
            name,
            *comments,
            unknown,
            secret_scope=call.env_files,
            pause_reason=pause_reason or inherited_pause,
            after=after,
            **(common | fields),
        )

    if executor == "http":
        add_job(
            _convert_http_executor(config),
            pause_reason="it needs a client certificate, which a job cannot send"
            if config.get("tlsCertificateFile")
            else "",
        )
        return
    command = get_text(config, "command")
    if executor != "shell" or not command:
        raise Untranslatable(
            f"executor must be http, or shell with a command, not {executor or 'empty'}"
        )
    timeout, reason = get_text(config, "timeout"), ""
    if collector.options.commands:
        selection, comments, pause_reason = _select_runners(job, collector.options.runner)
        collector.add_command_job(
            name,
            name,
            _convert_command(config) | {"user": collector.options.user},
            *comments,
            "it does not inherit the Dkron agent's user, variables or directory",
            f"mem_limit is not applied: {config['mem_limit']}" if config.get("mem_limit") else "",
            unknown,
            per_host=False,
            pause_reason=pause_reason or inherited_pause,
            after=after,
            **common,
            target=selection | {"timeout": None if timeout in {"0", "0s"} else timeout},
            retry={"max_attempts": min(retries + 1, 100)}
            | ({"on": ["exit", "command_timeout"]} if retries else {}),
            overlap=overlap,
            metadata=metadata,
        )
        return
    try:
        if call := _convert_shell_executor(config, collector.options.variables):
            add_job(call.with_time_limit(timeout or "0s"))
            return
    except Untranslatable as error:
        reason = explain_monitor_fallback(error)
    if get_boolean(config, "shell"):
        command = f"sh -c {shlex.quote(command)}"
    if parent:
        common["schedule"] = parent.schedule | _read_start_and_end(job)
        common["status"] = parent.entry.definition.get("status", common["status"])
    collector.add_monitor(
        name,
        name,
        reason,
        f"it stays in Dkron; change its command to: tocsin exec --monitor {NAME_MARKER} -- "
        f"{command}",
        "`grace` must cover the jobs that run before it" if parent else "",
        describe_unknown_fields(job, known_fields.DKRON_SCHEDULE),
        **common,
        longest_run=None if timeout in {"0", "0s"} else timeout,
    )


def _convert_schedule(text: str, job_name: str, timezone: str) -> dict[str, str]:
    if at := re.fullmatch(r"@at (\S+)", text):
        return {"at": at[1]}
    if not text or text == "@manually":
        raise Untranslatable("schedule: it is only started by hand")
    # Dkron derives the value of ~ from the sum of the name's code points.
    fields, name_hash = text.split(), sum(map(ord, job_name))
    for index, values in zip(range("TZ=" in text, len(fields)), _HASH_RANGES, strict=False):
        fields[index] = fields[index].replace("~", str(values[name_hash % len(values)]))
    return convert_go_cron(" ".join(fields), timezone)


def _read_start_and_end(job: Mapping[str, Any]) -> dict[str, str]:
    return {
        ours: str(job[theirs])
        for theirs, ours in (("starts_at", "starts_at"), ("expires_at", "ends_at"))
        if job.get(theirs)
    }


def _convert_shell_executor(
    config: Mapping[str, Any], overrides: Mapping[str, str]
) -> HttpCall | None:
    command = get_text(config, "command")
    environment = _read_environment(config) | dict(overrides)
    if get_boolean(config, "shell"):
        return parse_script_call(command, environment)
    return parse_argv_call(_split_command(command), environment)


def _read_environment(config: Mapping[str, Any]) -> dict[str, str]:
    return dict(pair.partition("=")[::2] for pair in get_text(config, "env").split(",") if pair)


def _split_command(command: str) -> list[str]:
    check_script_length(len(command))
    try:
        return shlex.split(command)
    except ValueError:
        raise Untranslatable("its command has an unclosed quote") from None


def _convert_command(config: Mapping[str, Any]) -> dict[str, Any]:
    command = get_text(config, "command")
    is_script = get_boolean(config, "shell")
    return {
        "script": command if is_script else None,
        "argv": None if is_script else _split_command(command),
        "directory": get_text(config, "cwd"),
        "env": {"PATH": DEFAULT_PATH} | _read_environment(config),
        "keep_background": True,
    }


def _select_runners(
    job: Mapping[str, Any], chosen: Sequence[str]
) -> tuple[dict[str, Any], list[str], str]:
    """Convert a Dkron job's tags to runner labels; also return notes and any reason to pause it.

    Dkron runs a job on every matching node, unless a tag ends in a count, as in ``web:1``.
    """
    tags = {key: str(value).partition(":") for key, value in get_mapping(job, "tags").items()}
    counts = [int(count) for _, _, count in tags.values() if re.fullmatch(r"\d{1,9}", count)]
    labels = [] if chosen else [slugify(f"{key}-{value}") for key, (value, *_) in tags.items()]
    comments = [f"its tags became the runner labels {', '.join(labels)}"] if labels else []
    if not counts:
        comments.append(
            "Dkron ran it on every matching node; it runs on one unless you set all_runners: true"
        )
    count = min(counts, default=1)
    reason = "" if count == 1 else f"Dkron ran it on {count} nodes, but a job runs on one or all"
    return {"runner": labels}, comments, reason


def _convert_http_executor(config: Mapping[str, Any]) -> HttpCall:
    headers = [
        line.partition(":") for line in _parse_header_list(get_text(config, "headers")) if line
    ]
    seconds = get_integer(config, "timeout", 30)
    target: dict[str, Any] = {
        "url": get_text(config, "url"),
        "method": get_text(config, "method", "GET"),
        "timeout": f"{seconds}s" if seconds else LONG_TIMEOUT,
        "redirects": 10,
        "headers": {name.strip(): value.strip() for name, _, value in headers},
    }
    if body := get_text(config, "body"):
        target["body_text"] = body
    comments = []
    if not config.get("expectCode"):
        comments.append(
            "without expectCode Dkron accepted any status; the job succeeds only on 2xx"
        )
    if config.get("expectBody"):
        comments.append(f"expectBody is not checked: {config['expectBody']}")
    if get_boolean(config, "tlsNoVerifyPeer") or config.get("tlsRootCAsFile"):
        comments.append(ALWAYS_VERIFIED)
    return HttpCall(
        target=target,
        retry={"max_attempts": 1},
        success=get_text(config, "expectCode").replace(",", " ").split(),
        fails_on=ANY_FAILURE if config.get("expectCode") else NETWORK_ERRORS,
        comments=tuple(comments),
    )


def _parse_header_list(text: str) -> list[str]:
    if not text:
        return []
    try:
        lines = json.loads(text)
    except ValueError:
        lines = None
    if not isinstance(lines, list) or not all(isinstance(line, str) for line in lines):
        raise Untranslatable('executor_config.headers must be a list such as ["Name: value"]')
    return lines
