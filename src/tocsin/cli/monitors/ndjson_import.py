"""``tocsin monitors import``: create monitors from NDJSON."""

import json
from collections.abc import Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Annotated, Any

import typer

from tocsin.cli.apply.file import progress_bar, report_results
from tocsin.cli.apply.results import ApplyOutcome, ApplyResult
from tocsin.cli.common.failure import CommandFailed, ExitCode, usage_error
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server
from tocsin.cli.files.text_input import input_name, read_input
from tocsin.cli.remote.api import connect, resource_path
from tocsin.cli.remote.errors import ApiError
from tocsin.domain.json_errors import RepeatedKey, reject_repeated_keys
from tocsin.domain.monitors.saving_order import order_by_parent

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client


def import_monitors(
    file: Annotated[
        str,
        typer.Argument(
            metavar="FILE|-", help="A monitor on each line, as JSON; - reads standard input."
        ),
    ],
    keep_addresses: Annotated[
        bool,
        typer.Option(
            "--keep-addresses", help="Keep the UUID of each ping_url, to move to another server."
        ),
    ] = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Create monitors from NDJSON; an invalid line does not stop the others.

    It reads what 'monitors list --all --json' prints. Unlike 'apply' it changes no monitor that
    exists, so an import that broke off can be repeated.
    """
    from tocsin.cli.files.line_input import is_single_document

    text = read_input(file)
    lines = {number: line for number, line in enumerate(text.split("\n"), 1) if line.strip()}
    if not lines:
        raise usage_error(f"there are no monitors in {input_name(file)}")
    if is_single_document(text):
        raise usage_error(
            f"{input_name(file)} is one document, and not a monitor on each line: "
            f"use 'tocsin monitors apply -f {file}'"
        )
    results: dict[int, ApplyResult] = {}
    with connect(server) as client, progress_bar(len(lines), quiet=as_json) as advance:
        for number in _order_lines(lines):
            try:
                item = _parse_line(lines[number])
                results[number] = _create_monitor(client, item, keep_address=keep_addresses)
            except CommandFailed as failure:
                if failure.exit_code in {ExitCode.UNREACHABLE, ExitCode.DENIED}:
                    raise
                results[number] = ApplyResult.rejected(f"line {number}", "monitor", failure)
            advance()
    report_results([results[number] for number in lines], dry_run=False, as_json=as_json)


def _order_lines(lines: Mapping[int, str]) -> list[int]:
    """Return the numbers of the lines, each after the one that defines its monitor's parent."""
    numbers: dict[str, int] = {}
    parents: dict[int, str] = {}
    for number, line in lines.items():
        with suppress(CommandFailed):  # It is reported when the line has its turn.
            if isinstance(item := _parse_line(line), dict):
                numbers.setdefault(str(item.get("name")), number)
                parents[number] = str(item.get("parent") or "")
    return order_by_parent({number: numbers.get(parents.get(number, "")) for number in lines})


def _parse_line(line: str) -> Any:

    try:
        return json.loads(line, object_pairs_hook=reject_repeated_keys)
    except json.JSONDecodeError as error:
        raise usage_error(f"column {error.colno}: it is not JSON: {error.msg}") from None
    except RepeatedKey as error:
        raise usage_error(f"it has the key {error} twice") from None
    except (ValueError, RecursionError) as error:
        raise usage_error(f"it cannot be read: {error}") from None


def _create_monitor(client: Client, item: Any, *, keep_address: bool) -> ApplyResult:
    from tocsin.cli.files.definitions import MONITORS, clean_definition

    definition = clean_definition(item, MONITORS, "it")
    name = definition["name"]
    if keep_address and "ping_id" not in definition:
        if not item.get("ping_url"):
            raise usage_error(
                "it has no ping_url to keep; list the monitors with a key that may report"
            )
        definition["ping_id"] = str(item["ping_url"]).rpartition("/")[2]
    try:
        client.call("POST", "/monitors", body=definition)
    except ApiError as error:
        if error.is_name_taken and client.get_optional(resource_path("monitors", name)):
            return ApplyResult(name=name, kind="monitor", outcome=ApplyOutcome.UNCHANGED)
        raise
    if item.get("status") == "paused":
        try:
            until = {"until": item.get("paused_until")}
            client.call("POST", resource_path("monitors", name, "pause"), body=until)
        except ApiError as error:
            if error.status != 422:  # 422 means the pause has already ended.
                raise
    return ApplyResult(name=name, kind="monitor", outcome=ApplyOutcome.CREATED)
