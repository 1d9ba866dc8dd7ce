"""Bulk update of all jobs with given tags, for ``tocsin jobs update --tag``."""

import sys
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import typer

from tocsin.cli.apply.file import progress_bar
from tocsin.cli.apply.results import ApplyOutcome, ApplyResult
from tocsin.cli.common.failure import CommandFailed, ExitCode
from tocsin.cli.display.output import print_line, print_note
from tocsin.cli.jobs.moved_time import offer_to_skip_repeats
from tocsin.cli.jobs.patch import patch_job

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client
from tocsin.cli.apply.file import report_results
from tocsin.cli.remote.api import resource_path

MAX_NAMED = 10
"""The maximum number of job names shown in the confirmation prompt."""


def update_tagged_jobs(
    client: Client,
    tags: Sequence[str],
    change: dict[str, Any],
    *,
    dry_run: bool,
    yes: bool,
    as_json: bool,
) -> None:
    """Update all jobs with the tags, after confirmation."""
    tagged = list(client.pages("/jobs", limit=None, tag=list(tags), sort="name"))
    # A new schedule would restart ended jobs.
    jobs = [job for job in tagged if job["status"] in {"active", "paused"}]
    if len(jobs) < len(tagged):
        print_note(f"left out: {len(tagged) - len(jobs):,} completed or cancelled")
    which = " and ".join(tags)
    if not jobs:
        raise CommandFailed(f"no job has the tag {which}", exit_code=ExitCode.NOT_FOUND)
    names = ", ".join(job["name"] for job in jobs[:MAX_NAMED])
    more = f" and {len(jobs) - MAX_NAMED:,} more" if len(jobs) > MAX_NAMED else ""
    have = "job has" if len(jobs) == 1 else "jobs have"
    summary = f"{len(jobs):,} {have} {which}: {names}{more}"
    if dry_run:
        print_line(f"{summary} (nothing was changed: --dry-run)")
        return
    print_note(summary)
    if not yes and sys.stdin.isatty() and not typer.confirm("Change them?", err=True):
        raise typer.Abort
    results: list[ApplyResult] = []
    with progress_bar(len(jobs), quiet=as_json) as advance:
        for job in jobs:
            results.append(_update_job(client, job, change))
            advance()
    if "schedule" in change and not (yes or as_json):
        updated = (result.name for result in results if result.outcome is ApplyOutcome.UPDATED)
        offer_to_skip_repeats(client, updated)
    report_results(results, dry_run=False, as_json=as_json)


def _update_job(client: Client, job: dict[str, Any], change: dict[str, Any]) -> ApplyResult:
    try:
        after = patch_job(client, resource_path("jobs", job["id"]), change, asks=False)
    except CommandFailed as failure:
        if failure.exit_code is ExitCode.UNREACHABLE:
            raise
        return ApplyResult.rejected(job["name"], "job", failure)
    same = after["version"] == job["version"]
    return ApplyResult(
        name=job["name"], outcome=ApplyOutcome.UNCHANGED if same else ApplyOutcome.UPDATED
    )
