"""The ``tocsin jobs trigger-url`` command."""

from typing import Annotated

import typer

from tocsin.cli.common.failure import usage_error
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server
from tocsin.cli.common.times import now_ms
from tocsin.cli.display.output import format_timestamp, print_json, print_line, print_note
from tocsin.cli.jobs.parameters import JobRef
from tocsin.cli.remote.api import call_api, resource_path


def trigger_url(
    *,
    job: JobRef,
    new: Annotated[
        bool, typer.Option("--new", help="Print a new URL. An earlier one stops working.")
    ] = False,
    revoke: Annotated[bool, typer.Option("--revoke", help="Remove the URL.")] = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Create or revoke the secret URL with which a webhook runs a job."""
    if new and revoke:
        raise usage_error("--new and --revoke exclude each other; --new also revokes the old URL")
    method = "POST" if new else "DELETE" if revoke else "GET"
    hook = call_api(server, method, resource_path("jobs", job, "hook")) or {"created_at": None}
    if as_json:
        print_json(hook)
    elif new:
        print_line(hook["url"])
        print_note("This URL is shown only once. Anyone who has it can run the job, with POST.")
    elif created_at := hook["created_at"]:
        print_line(f"{job} has a trigger URL, created {format_timestamp(created_at, now_ms())}")
    else:
        print_line(f"{job} has no trigger URL; --new creates one")
