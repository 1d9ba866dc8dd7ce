"""The ``tocsin doctor`` command, which checks a node's surroundings and names the remedies."""

import os
from collections.abc import Mapping
from contextlib import suppress
from typing import Annotated, Any
from urllib.parse import urlsplit

import typer
from rich.text import Text

from tocsin.cli.common.failure import CommandFailed, ExitCode
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server
from tocsin.cli.common.times import now_ms
from tocsin.cli.display.output import DetailView, Item, print_json, print_line, single_line
from tocsin.cli.remote.api import connect
from tocsin.cli.remote.errors import ApiError
from tocsin.cli.remote.readiness import explain_unready, read_readiness
from tocsin.domain.calls.private_addresses import is_loopback_host
from tocsin.domain.doctor_findings import CheckResult, Finding
from tocsin.domain.instant import SECOND, parse_instant
from tocsin.domain.sentences import capitalize

MAX_CLOCK_OFFSET = 5 * SECOND
"""Between the server and this machine; generous, because the response takes time to arrive."""

LISTED_FINDINGS = 10

_DATABASE_VARIABLES = frozenset({"TOCSIN_DATABASE", "TOCSIN_DATABASE_FILE"})
_STATUS_STYLES = {"ok": "green", "attention": "bold red", "skipped": "dim"}


def doctor(
    local: Annotated[
        bool,
        typer.Option("--local", help="Do not ask the server; use this shell's TOCSIN_… settings."),
    ] = False,
    database: Annotated[
        str | None, typer.Option(metavar="URL", help="As for 'tocsin serve'. Implies --local.")
    ] = None,
    send_test: Annotated[
        bool, typer.Option("--send-test", help="Also send a test message to every channel.")
    ] = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Check the database, machine, channels and integrations. Fails if any needs attention.

    The server runs the checks. If one on this machine does not respond, they run here.
    """
    if local or database:
        report = _examine_here(database, {}, send_test=send_test)
    else:
        report = _ask_server(server, send_test=send_test)
    report["ok"] = not any(check["findings"] for check in report["checks"])
    if as_json:
        print_json(report)
    else:
        _print_report(report)
    if not report["ok"]:
        raise typer.Exit(int(ExitCode.FAILED))


def _ask_server(server: str, *, send_test: bool) -> dict[str, Any]:
    try:
        with connect(server) as client:
            report: dict[str, Any] = client.call("POST", "/doctor", body={"send_test": send_test})
            readiness = read_readiness(client.get_health("/readyz"))
    except CommandFailed as failure:
        if failure.exit_code not in {ExitCode.UNREACHABLE, ExitCode.FAILED}:
            failure.hint = (
                "This needs an admin key for all namespaces. On the server's machine, "
                "`tocsin doctor --local` needs no key."
            )
            raise
        return _explain_failure(server, failure)
    offset = parse_instant(report.pop("time")) - now_ms()
    findings = [cause] if (cause := explain_unready(readiness)) else []
    if abs(offset) > MAX_CLOCK_OFFSET:
        problem = (
            f"the server's clock is {abs(offset) / SECOND:,.0f} s "
            f"{'ahead of' if offset > 0 else 'behind'} this machine's"
        )
        remedy = "turn on NTP on both machines (`timedatectl set-ntp true`)"
        findings.append(Finding(code="clock", problem=problem, remedy=remedy))
    reached = CheckResult(findings=findings, detail=f"{client.server}, node {report['node']}")
    return report | {"checks": [reached.to_json("server"), *report["checks"]]}


def _explain_failure(server: str, failure: CommandFailed) -> dict[str, Any]:
    """Report what the server has responded. Only one that may be on this machine is examined."""
    response = None
    with connect(server) as client, suppress(CommandFailed):
        is_local = is_loopback_host(urlsplit(client.server).hostname or "")
        response = client.get_health("/readyz")
    readiness = {} if response is None else read_readiness(response)
    if readiness or isinstance(failure, ApiError):
        problem = f"The server runs, but the checks failed: {failure.message}"
        finding = Finding(code="server", problem=problem, remedy="look at the server's log")
        finding = explain_unready(readiness) or finding
    elif (is_local and response is None) or os.environ.keys() & _DATABASE_VARIABLES:
        remedy = "start it, or correct --server; the checks below use this shell's settings"
        finding = Finding(code="server", problem=failure.message, remedy=remedy)
        # The server may have sent the tests before it failed.
        return _examine_here(None, {"server": CheckResult(findings=[finding])}, send_test=False)
    else:
        remedy = "start it, or correct --server; on its machine, run `tocsin doctor --local`"
        finding = Finding(code="server", problem=failure.message, remedy=remedy)
    return {"node": None, "checks": [CheckResult(findings=[finding]).to_json("server")]}


def _examine_here(
    database: str | None, first: Mapping[str, CheckResult], *, send_test: bool
) -> dict[str, Any]:
    from tocsin.cli.host.settings import effective_settings, unknown_variable_warnings
    from tocsin.domain.errors import InvalidInput
    from tocsin.node.databases import database_kind
    from tocsin.node.doctor.local import examine

    wrong, results = unknown_variable_warnings(), dict(first)
    try:
        settings = effective_settings({"database": database} if database else {})
        database_kind(settings.database)
    except CommandFailed as failure:
        wrong += failure.reasons
    except InvalidInput as error:
        wrong.append(str(error))
    else:
        results |= examine(settings, send_test=send_test)
    remedy = "correct it; `tocsin serve --help-all` lists every setting with its range"
    findings = [Finding(code="setting", problem=problem, remedy=remedy) for problem in wrong]
    findings += results.get("settings", CheckResult()).findings
    results["settings"] = CheckResult(findings=findings, detail="from this shell's variables")
    return {"node": None, "checks": [result.to_json(name) for name, result in results.items()]}


def _print_report(report: Item) -> None:
    table, count = DetailView(), 0
    for check in report["checks"]:
        status, findings = check["status"], check["findings"]
        line = Text("needs attention" if findings else status, style=_STATUS_STYLES[status])
        if check["detail"] and not findings:
            line = Text.assemble(line, (f"  {single_line(check['detail'])}", "dim"))
        table.add(capitalize(check["name"]), line)
        for finding in findings[:LISTED_FINDINGS]:
            table.add("", single_line(f"- {finding['problem']}"))
            table.add("", Text(single_line(f"Remedy: {finding['remedy']}"), style="yellow"))
        if len(findings) > LISTED_FINDINGS:
            table.add("", f"and {len(findings) - LISTED_FINDINGS:,} more, which --json lists")
        count += len(findings)
    table.print()
    total = "1 finding needs" if count == 1 else f"{count:,} findings need"
    print_line(f"\n{total if count else 'Nothing needs'} attention.")
