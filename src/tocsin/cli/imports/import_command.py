"""The ``tocsin import`` command, which converts other schedulers' files for ``tocsin apply``."""

import re
import socket
import sys
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Annotated, Any

import typer

from tocsin.cli.common.failure import usage_error
from tocsin.cli.common.parameters import complete_zones
from tocsin.cli.common.times import now_ms
from tocsin.cli.discover.command import UserColumn
from tocsin.cli.display.output import print_note
from tocsin.cli.display.terminal import write_utf8
from tocsin.cli.files.text_input import input_name, read_input
from tocsin.importers.errors import InvalidFile, SkippedEntry
from tocsin.standalone.repeats import warn_about_repeats

KINDS = (
    *("crontab", "systemd", "kubernetes", "github-actions", "app-engine", "vercel", "dkron"),
    *("cronicle", "cloud-scheduler", "eventbridge", "terraform", "healthchecks"),
)


def import_command(
    words: Annotated[
        list[str],
        typer.Argument(
            metavar="[KIND] FILE",
            help=f"KIND is detected, or one of {', '.join(KINDS)}; - is standard input.",
        ),
    ],
    *,
    base: Annotated[
        str | None,
        typer.Option(
            metavar="URL",
            help="Base URL for paths (App Engine, Vercel), and the origin for --bearer.",
        ),
    ] = None,
    timezone: Annotated[
        str | None,
        typer.Option(
            "--timezone",
            "--tz",
            metavar="ZONE",
            autocompletion=complete_zones,
            help="Time zone of crontabs, timers, Dkron and Cronicle. Default: this machine's.",
        ),
    ] = None,
    variables: Annotated[
        list[str] | None,
        typer.Option(
            "--set",
            metavar="NAME=VALUE",
            help="Value of a variable that the file refers to. Repeatable.",
        ),
    ] = None,
    prefix: Annotated[
        str | None, typer.Option(metavar="NAME", help="Prefix of job, monitor and secret names.")
    ] = None,
    existing: Annotated[
        list[str] | None,
        typer.Option(
            metavar="FILE",
            help="An earlier import or an export, whose names are kept and not reused. Repeatable.",
        ),
    ] = None,
    source: Annotated[
        str | None,
        typer.Option(
            metavar="NAME",
            help="What identifies the file to 'tocsin apply'. Default: its location.",
        ),
    ] = None,
    owner: Annotated[
        str | None,
        typer.Option(metavar="NAME", help="Name of the file set, for 'tocsin apply'."),
    ] = None,
    bearer: Annotated[
        str | None,
        typer.Option(metavar="SECRET", help="Name of a secret to send as a bearer token."),
    ] = None,
    user_column: UserColumn = None,
    runner_file: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE",
            help="Make command jobs of local programs, and add them to this runner's file.",
        ),
    ] = None,
    runner: Annotated[
        list[str] | None,
        typer.Option(
            metavar="LABEL",
            help="Name or label of the runner for command jobs. Default: this host's name.",
        ),
    ] = None,
    user: Annotated[
        str | None, typer.Option(metavar="NAME", help="User of commands whose entry names none.")
    ] = None,
    schedules_in_file: Annotated[
        bool,
        typer.Option(
            "--schedules-in-file", help="Write the schedules into the runner's file; print no YAML."
        ),
    ] = False,
    notify_output: Annotated[
        list[str] | None,
        typer.Option(
            metavar="CHANNEL", help="Channel for the output that cron mailed. Repeatable."
        ),
    ] = None,
    keep_services: Annotated[
        bool,
        typer.Option("--keep-services", help="The job of each systemd timer starts its service."),
    ] = False,
) -> None:
    """Print the jobs of another scheduler as a file for 'tocsin apply'.

    Changes nothing but the --runner-file. Comments explain what could not be converted.

    tocsin import crontab.txt > jobs.yaml && tocsin apply jobs.yaml
    """
    from tocsin.cli.files.definitions import parse_documents
    from tocsin.cli.imports.render import render_file, summarize_missing_values
    from tocsin.cli.imports.runner_files import (
        current_user,
        read_runner_commands,
        read_timer_units,
        update_runner_file,
    )
    from tocsin.cli.imports.source import identify_source
    from tocsin.domain.resources.import_source import PREFIX_PATTERN
    from tocsin.domain.schedule.zone_hints import check_zone
    from tocsin.importers.detection import Format, detect_text_format
    from tocsin.importers.options import ImportOptions
    from tocsin.importers.reader import import_file
    from tocsin.services.jobs.schemas import NAME_PATTERN
    from tocsin.services.jobs.targets.http_schema import SECRET_PATTERN
    from tocsin.standalone.adopt.cron_session import CronSession, read_cron_session
    from tocsin.standalone.timezone import system_timezone

    kind, path = _parse_format_and_path(words)
    if timezone is not None:
        try:
            check_zone(timezone)
        except ValueError as error:
            raise usage_error(f"--timezone: {error}") from None
    _check_option(
        "--owner", owner, NAME_PATTERN, "up to 100 of a-z, 0-9, '.', '_' and '-', such as shop"
    )
    _check_option(
        "--prefix",
        prefix,
        PREFIX_PATTERN,
        "up to 40 of a-z, 0-9, '.', '_' and '-', such as shop",
    )
    _check_option("--source", source, r"[^\x00-\x1f\ud800-\udfff]{1,500}", "up to 500 characters")
    _check_option("--bearer", bearer, SECRET_PATTERN, "the name of a secret, such as CRON_SECRET")
    for channel in notify_output or ():
        _check_option("--notify-output", channel, NAME_PATTERN, "the name of a channel")
    for option, value in (
        ("--schedules-in-file", schedules_in_file),
        ("--notify-output", notify_output),
        ("--keep-services", keep_services),
    ):
        if value and runner_file is None:
            raise usage_error(f"{option} needs --runner-file")
    options = ImportOptions(
        now=now_ms(),
        base=_parse_base_url(base),
        zone=timezone or system_timezone(),
        variables=_parse_variables(variables or []),
        prefix=prefix or "",
        bearer=bearer,
        user_column=user_column,
        commands=runner_file is not None,
        runner=tuple(runner or ()),
        hostname=socket.gethostname().partition(".")[0],
        user=user,
        current_user=current_user(),
        keep_services=keep_services,
        notify_output=tuple(notify_output or ()),
        cron_session=read_cron_session(now_ms()) if runner_file else CronSession(),
        existing=_read_existing(existing or []),
        existing_commands=read_runner_commands(runner_file) if runner_file else {},
    )
    where = input_name(path)
    try:
        is_timer = runner_file and path.endswith(".timer")
        text, options = read_timer_units(path, options) if is_timer else (read_input(path), options)
        known = Format(kind) if kind else detect_text_format(text) if text.strip() else None
        # Cronicle's scripts are kept in their jobs.
        if (runner or user) and runner_file is None and known is not Format.CRONICLE:
            raise usage_error(f"{'--runner' if runner else '--user'} needs --runner-file")
        source = source or identify_source(
            path, is_per_host=known in {Format.CRONTAB, Format.SYSTEMD}
        )
        detected, result = import_file(
            text,
            known,
            replace(options, source=source),
            path=path,
            parse=partial(parse_documents, where=where),
        )
    except InvalidFile as error:
        raise usage_error(f"{where}: {error}", hint=error.hint) from None
    for option, value, formats in (
        ("--schedules-in-file", schedules_in_file, (Format.CRONTAB, Format.SYSTEMD)),
        ("--notify-output", notify_output, (Format.CRONTAB,)),
        ("--keep-services", keep_services, (Format.SYSTEMD,)),
    ):
        if value and detected not in formats:
            raise usage_error(f"{option} is for {' and '.join(formats)}, and {where} is {detected}")
    skipped = [
        f"{entry.location}: {entry.reason}"
        for entry in result.entries
        if isinstance(entry, SkippedEntry)
    ]
    local = {Format.CRONTAB, Format.SYSTEMD, Format.DKRON, Format.CRONICLE}
    zone = options.zone if detected in local else None
    if zone is None and timezone not in {None, "UTC"}:
        result.warnings.append(
            f"--timezone has no effect: {detected} schedules without a time zone use UTC"
        )
    for warning in result.warnings:
        print_note(f"Warning: {warning}")
    missing = summarize_missing_values(result)
    if len(skipped) == len(result.entries):
        raise usage_error(
            f"nothing can be imported from {where} (as {detected})",
            details=skipped or ["nothing in it has a schedule"],
            hint=missing or None,
        )
    if runner_file is not None:
        update_runner_file(runner_file, result, with_schedules=schedules_in_file)
    if not schedules_in_file:
        write_utf8(render_file(result, f"{where} ({detected})", zone=zone, owner=owner), sys.stdout)
    for line in skipped:
        print_note(f"Not imported: {line}")
    if missing:
        print_note(missing)


def _read_existing(paths: list[str]) -> dict[str, list[dict[str, Any]]]:
    """Return the named jobs, monitors and credentials in files for ``tocsin apply``."""
    from tocsin.cli.files.definitions import parse_documents

    found: dict[str, list[dict[str, Any]]] = {"jobs": [], "monitors": [], "credentials": []}
    for path in paths:
        text = read_input(path, "--existing: ")
        documents = [
            document for document in parse_documents(text, input_name(path)) if document is not None
        ]
        if not text or not all(isinstance(document, dict) for document in documents):
            raise usage_error(
                f"--existing: {input_name(path)} is empty, or not a file for 'tocsin apply'",
                hint="Redirect the output to another file: the shell empties that one first.",
            )
        for kind, named in found.items():
            lists = (
                document[kind] for document in documents if isinstance(document.get(kind), list)
            )
            items = (item for items in lists for item in items if isinstance(item, dict))
            named.extend(item for item in items if isinstance(item.get("name"), str))
    return found


def _check_option(option: str, value: str | None, pattern: str, expected: str) -> None:
    if value is not None and not re.fullmatch(pattern, value):
        raise usage_error(f"{option} must be {expected}")


def _parse_variables(assignments: list[str]) -> dict[str, str]:
    for assignment in assignments:
        _check_option(
            "--set", assignment, r"(?s)[^=]+=.*", "NAME=VALUE, such as HOST=shop.example.com"
        )
    pairs = [assignment.split("=", 1) for assignment in assignments]
    warn_about_repeats(f"--set {name}" for name, _ in pairs)
    return dict(pairs)


def _parse_format_and_path(words: list[str]) -> tuple[str | None, str]:
    if len(words) == 1:
        return None, words[0]
    kind, path, *more = words
    if more:
        raise usage_error(
            "one file at a time", hint="For several files: cat *.tf | tocsin import -"
        )
    if kind not in KINDS:
        raise usage_error(
            f"{kind!r} is not a supported format",
            hint=f"Use one of {', '.join(KINDS)}, or omit it.",
        )
    return kind, path


def _parse_base_url(text: str | None) -> str | None:
    if text is None:
        return None
    url = text.rstrip("/")
    if not url.startswith(("http://", "https://")):
        raise usage_error(f"--base {text!r} is not a URL such as https://shop.example.com")
    return url
