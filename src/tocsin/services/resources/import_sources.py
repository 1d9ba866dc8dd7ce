"""Keeps one imported file from replacing the resources of another, or a job with other work."""

from collections.abc import Sequence
from operator import ne
from typing import Any

from tocsin.domain.errors import Conflict
from tocsin.domain.jobs.model import asks_same_work
from tocsin.domain.resources.import_source import (
    PASTED,
    PIPE,
    TARGET_KEY,
    is_same_import,
    read_source,
)
from tocsin.domain.resources.kinds import JOB, MONITOR, DocumentKind
from tocsin.services.resources.handlers import Handlers
from tocsin.services.resources.steps import Resource, Step, StepAction

_KEEP_BOTH = "to keep both, import with --prefix NAME, or with --existing and an export"


async def find_replacing_steps(
    steps: Sequence[Step[Any]], stored: Handlers
) -> dict[Step[Any], Conflict]:
    """Return an error for each imported step that would replace what is not its file's.

    That is whatever another file imported, and a job that does other work and is not known to be
    from the same file. Any other update of what a pipe or paste imported gets a warning.
    """
    sources = {
        step: source
        for step in steps
        if step.kind in (JOB, MONITOR) and (source := read_source(step.definition or {}))
    }
    refusals = await _check_credentials(steps, set(sources.values()), stored) if sources else {}
    for step, source in sources.items():
        if step.action is not StepAction.UPDATE or step.before is None:
            continue
        before = read_source(stored[step.kind].compared(step.before.stored))
        if before not in {None, source}:
            refusals[step] = _error(
                f"was imported from {before}, and this one is from {source}; {_KEEP_BOTH}. "
                f"If it is the same file, import with --source '{before}'"
            )
        elif step.kind == JOB and _replaces_other_work(step):
            origin = "may be from another file" if before else "was not imported"
            refusals[step] = _error(
                f"exists, does other work, and {origin}; {_KEEP_BOTH}. "
                "If it is the same job, give it the new target first, or delete it"
            )
        elif before == PASTED:
            step.warning = step.warning or "replaces an earlier paste; a name prefix keeps both"
        elif before and source.endswith(PIPE):
            step.warning = step.warning or (
                "replaces an earlier import from a pipe, which may have been another file; "
                "import with --source NAME to tell files apart"
            )
    return refusals


def _replaces_other_work(step: Step[Any]) -> bool:
    if step.before is None or step.after is None:
        return False
    old, new = step.before.stored.spec, step.after.stored.spec
    # Two files may call one URL for two tenants, which only a header tells apart.
    headers = (dict(getattr(spec.target, "headers", ())) for spec in (old, new))
    is_other_tenant = TARGET_KEY in old.metadata and ne(*headers)
    is_other_work = is_other_tenant or not asks_same_work(old, new)
    return is_other_work and not is_same_import(old.metadata, new.metadata)


async def _check_credentials(
    steps: Sequence[Step[Any]], sources: set[str], stored: Handlers
) -> dict[Step[Any], Conflict]:
    """A credential records no source, so it belongs to the files of the jobs that use it."""
    credentials = {
        step.name: step
        for step in steps
        if step.kind == DocumentKind.CREDENTIAL and step.before and step.after and not step.error
    }
    if not credentials:
        return {}
    refusals: dict[Step[Any], Conflict] = {}
    jobs = {step.name: step for step in steps if step.kind == JOB}
    async for job in stored[JOB].all():
        source = read_source({"metadata": job.stored.spec.metadata})
        step = credentials.get(_credential_of(job))
        if step is None or source is None or source in sources:
            continue
        used = f"is used by the job {job.name}, which was imported from {source}"
        if step.action is StepAction.UPDATE:
            refusals[step] = _error(
                f"{used}; {_KEEP_BOTH}. If it is the same file, import with --source '{source}'"
            )
        else:
            step.warning = f"{used}; if this is another account, import with --prefix NAME"
    # These jobs would otherwise authenticate with the other file's credential.
    return refusals | {
        step: _error(f"its credential {name} is refused")
        for step in jobs.values()
        if step.is_change
        and step.after
        and credentials.get(name := _credential_of(step.after)) in refusals
    }


def _credential_of(job: Resource[Any]) -> str:
    use = job.stored.spec.target.credential_use()
    return use.name if use else ""


def _error(message: str) -> Conflict:
    return Conflict(message, code="other_source")
