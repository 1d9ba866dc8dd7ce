"""The command that imports healthchecks.io checks as monitors, keeping their ping URLs."""

import json
import os
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Annotated, Any

import typer

from tocsin.cli.apply.file import DryRun, fail_if_any_failed, print_apply_results
from tocsin.cli.apply.results import ApplyOutcome, ApplyResult
from tocsin.cli.common.failure import CommandFailed, ExitCode, usage_error, validation_error
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server
from tocsin.cli.common.times import now_ms
from tocsin.cli.display.output import print_json_lines, print_note
from tocsin.cli.files.text_input import input_name, read_input
from tocsin.cli.remote.api import connect, resource_path
from tocsin.domain.errors import InvalidInput

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client
    from tocsin.importers.formats.healthchecks_checks import ImportedCheck

KEY_VARIABLE = "HEALTHCHECKS_API_KEY"
VERSIONS = (3, 2, 1)
"""The healthchecks API versions to try, newest first."""


def import_healthchecks(
    source: Annotated[
        str,
        typer.Argument(
            metavar="URL|FILE",
            help="Server URL, such as https://healthchecks.io, with a read-write project key in "
            f"{KEY_VARIABLE}; or a file with the response of /api/v3/checks/, - for standard "
            "input.",
        ),
    ],
    paused: Annotated[
        bool, typer.Option("--paused", help="Keep each monitor paused until its first ping.")
    ] = False,
    dry_run: DryRun = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Import healthchecks.io checks as monitors, keeping their ping URLs.

    Existing monitors are unchanged. Anything that cannot be imported is reported.
    """
    if source.startswith(("http://", "https://")):
        listed = _fetch_checks(source)
    else:
        listed = _parse_check_list(read_input(source), input_name(source))
    checks = _convert_checks(listed)
    with connect(server) as client:
        done = _import_checks(client, checks, paused=paused, dry_run=dry_run)
    results = list(zip(done, checks, strict=True))
    created = [
        (result, check) for result, check in results if result.outcome is ApplyOutcome.CREATED
    ]
    if as_json:
        print_json_lines(
            result.to_json() | {"check": check.label, "not_taken_over": check.dropped}
            for result, check in results
        )
    else:
        print_apply_results(done, dry_run=dry_run)
        for result, check in created:
            for setting in check.dropped:
                print_note(f"{result.name}: without {setting}")
        if created and any(check.get("channels") for check in listed):
            print_note("integrations are not imported: set them up with 'tocsin channels'")
    for result, check in created:
        if paused and (reason := _reason_not_to_pause(check)):
            print_note(f"{result.name}: not paused: {reason}")
    fail_if_any_failed(done)


def _import_checks(
    client: Client, checks: Sequence[ImportedCheck], *, paused: bool, dry_run: bool
) -> list[ApplyResult]:
    from tocsin.services.monitors.names import candidate_names, derive_name

    existing = list(client.pages("/monitors", limit=None))
    taken = {monitor["name"] for monitor in existing}
    by_address = {
        str(monitor["ping_url"]).rpartition("/")[2]: monitor["name"] for monitor in existing
    }
    if existing and None in {monitor["ping_url"] for monitor in existing}:
        raise CommandFailed(
            "this key cannot see ping URLs, so it cannot tell which checks are already imported",
            exit_code=ExitCode.DENIED,
            hint="Use one of an editor.",
        )
    done = []
    for check in checks:
        name = by_address.get(check.ping_id)
        if name is not None:
            done.append(ApplyResult(name=name, kind="monitor", outcome=ApplyOutcome.UNCHANGED))
            continue
        name = next(
            candidate
            for candidate in candidate_names(derive_name(check.label, "check"))
            if candidate not in taken
        )
        taken.add(name)
        by_address[check.ping_id] = name
        try:
            if not dry_run:
                _create_monitor(client, name, check, paused=paused)
        except CommandFailed as failure:
            if failure.exit_code is ExitCode.UNREACHABLE:
                raise
            done.append(ApplyResult.rejected(name, "monitor", failure))
        else:
            done.append(ApplyResult(name=name, kind="monitor", outcome=ApplyOutcome.CREATED))
    return done


def _create_monitor(client: Client, name: str, check: ImportedCheck, *, paused: bool) -> None:
    body = {**check.definition, "name": name, "ping_id": check.ping_id}
    client.call("POST", "/monitors", body=body)
    if check.paused or (paused and _reason_not_to_pause(check) is None):
        client.call("POST", resource_path("monitors", name, "pause"))


def _reason_not_to_pause(check: ImportedCheck) -> str | None:
    """Return the reason why ``--paused`` must not pause an imported check, or ``None``."""
    if check.down:
        return "it is down, and a pause would hide that"
    if not (check.paused or check.definition.get("resume_on_report")):
        return "it has manual_resume, so its first ping would not resume it"
    return None


def _convert_checks(listed: Sequence[Mapping[str, Any]]) -> list[ImportedCheck]:
    from tocsin.importers.formats.healthchecks_checks import convert_check

    checks = []
    for number, item in enumerate(listed, 1):
        try:
            checks.append(convert_check(item, now_ms()))
        except InvalidInput as error:
            name = item.get("name") or number
            raise validation_error(f"check {name!r} cannot be imported", error) from None
    return checks


def _parse_check_list(text: str, where: str) -> list[dict[str, Any]]:
    try:
        found = json.loads(text)
    except ValueError:
        found = None
    checks = found.get("checks") if isinstance(found, dict) else found
    if not isinstance(checks, list) or not all(isinstance(check, dict) for check in checks):
        raise usage_error(
            f'{where} holds no {{"checks": […]}}',
            hint="It must be what GET /api/v3/checks/ returns.",
        )
    return checks


def _fetch_checks(url: str) -> list[dict[str, Any]]:
    import httpx

    from tocsin.client.tls import default_context

    key = os.environ.get(KEY_VARIABLE, "").strip()
    if not key:
        raise CommandFailed(
            f"there is no key for {url}",
            exit_code=ExitCode.DENIED,
            hint=f"Make a read-write key in the settings of the project, and set {KEY_VARIABLE}.",
        )
    base = url.rstrip("/").partition("/api/")[0]
    try:
        with httpx.Client(
            headers={"X-Api-Key": key}, timeout=30, verify=default_context()
        ) as client:
            response = client.get(f"{base}/api/v{VERSIONS[0]}/checks/")
            for version in VERSIONS[1:]:
                if response.status_code == httpx.codes.NOT_FOUND:
                    response = client.get(f"{base}/api/v{version}/checks/")
    except (httpx.HTTPError, httpx.InvalidURL) as error:
        reason = str(error) or type(error).__name__
        raise CommandFailed(
            f"cannot reach {url}: {reason}", exit_code=ExitCode.UNREACHABLE
        ) from None
    if response.status_code in {401, 403}:
        raise CommandFailed(f"{url} does not know this key", exit_code=ExitCode.DENIED)
    if response.status_code != httpx.codes.OK:
        raise CommandFailed(f"{url} returns the status {response.status_code}")
    return _parse_check_list(response.text, url)
