"""Bulk update of all jobs with given tags, for ``tocsin jobs update --tag``."""

import json
from collections import defaultdict
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from tocsin.cli.apply.file import report_results
from tocsin.cli.apply.results import ApplyOutcome, ApplyResult
from tocsin.cli.display.output import Item
from tocsin.cli.jobs.definition import OPTIONS
from tocsin.cli.jobs.moved_time import offer_to_skip_repeats
from tocsin.cli.jobs.patch import adapt_patch
from tocsin.cli.remote.errors import ApiError
from tocsin.cli.remote.lists import ListChange

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client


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
    jobs = ListChange.select(
        client, "jobs", "update", None, tags, dry_run=dry_run, yes=yes, as_json=as_json
    )
    # The targets are read after the question, during which somebody may have edited them.
    targets = {job["id"]: job["target"] for job in client.pages("/jobs", tag=list(tags))}
    by_patch = defaultdict(list)
    for job_id in jobs.names:
        by_patch[json.dumps(adapt_patch(change, targets.get(job_id, {})))].append(job_id)
    entries: dict[str, Item] = {}
    for patch, ids in by_patch.items():
        entries |= jobs.send({"patch": json.loads(patch)}, ids)
    results = [_read_result(name, entries[job_id]) for job_id, name in jobs.names.items()]
    if "schedule" in change and not (yes or as_json):
        updated = (result.name for result in results if result.outcome is ApplyOutcome.UPDATED)
        offer_to_skip_repeats(client, updated)
    report_results(results, dry_run=False, as_json=as_json)


def _read_result(name: str, entry: Item) -> ApplyResult:
    if "problem" in entry:
        failure = ApiError(entry["status"], entry["problem"], options=OPTIONS)
        return ApplyResult.rejected(name, "job", failure)
    outcome = ApplyOutcome.UPDATED if entry["changed"] else ApplyOutcome.UNCHANGED
    return ApplyResult(name=name, outcome=outcome)
