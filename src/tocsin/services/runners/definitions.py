"""The definitions of the jobs that a runner's schedules stand for."""

from collections.abc import Collection, Mapping
from typing import Any

from tocsin.domain.errors import InvalidInput
from tocsin.services.common.ids import is_name
from tocsin.services.jobs.runner_managed import managed_job_name
from tocsin.standalone.runner.config import JOB_KEYS, TARGET_KEYS


def build_definition(
    runner: str, command: str, fields: Mapping[str, Any], siblings: Collection[str]
) -> dict[str, Any]:
    """Build a job for one host and named command; raises ``InvalidInput``.

    No field of it can name a secret, or a job other than the ``siblings``.
    """
    name = managed_job_name(runner, command)
    if not is_name(name):
        raise InvalidInput.of("", f"the job's name {name} has over 100 characters; shorten it")
    for key in fields.keys() - {*JOB_KEYS, *TARGET_KEYS}:
        raise InvalidInput.of(key[:100], "is not a field that this server takes from a runner")
    job = {key: fields[key] for key in JOB_KEYS if key in fields}
    if "after" in job:
        job["after"] = _name_parents(runner, job["after"], siblings)
    if "on_failure" in job:
        job["on_failure"] = _name_sibling(runner, job["on_failure"], siblings, "on_failure")
    target = {key: fields[key] for key in TARGET_KEYS if key in fields}
    return {**job, "name": name, "target": {**target, "command": command, "runner": [runner]}}


def _name_parents(runner: str, after: object, siblings: Collection[str]) -> list[str]:
    """Return the job names for ``after``, whose entries name commands or their jobs."""
    if not isinstance(after, list) or not all(isinstance(entry, str) for entry in after):
        raise InvalidInput.of("after", 'must list commands of this runner, such as ["backup"]')
    return [
        _name_sibling(runner, entry, siblings, f"after.{index}")
        for index, entry in enumerate(after)
    ]


def _name_sibling(runner: str, entry: object, siblings: Collection[str], field: str) -> str:
    """Return the name of the job of a command, which may be given as that name already."""
    text = str(entry)
    if (name := managed_job_name(runner, text)) in siblings:
        return name
    if text not in siblings:
        raise InvalidInput.of(
            field,
            f"{text[:100]!r} has no job in this runner's files; name a command that has "
            "`schedule` or `after`",
            "not_found",
        )
    return text
