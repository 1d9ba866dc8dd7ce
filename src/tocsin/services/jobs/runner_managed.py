"""Who may change a job that a runner maintains from its file."""

from tocsin.domain.errors import Conflict, InvalidInput
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.targets.command import CommandTarget
from tocsin.services.common.scope import CallerScope
from tocsin.services.common.validation import require_object
from tocsin.store.port import RunnerReader


async def require_maintainer(store: RunnerReader, scope: CallerScope, job: Job) -> None:
    """Raise ``Conflict`` unless the caller may edit, cancel or delete a job.

    Nobody else may change a job while its runner would undo that.
    """
    manager, command = job.spec.managed_by, _named_command(job)
    if scope.runner is not None:
        if not may_maintain(scope.runner, job):
            raise Conflict(f"another job is named {job.name}; rename that job, or the command")
    elif manager is not None and job.status is not JobStatus.RETIRED:
        for runner in await store.list_runners(job.namespace, name=manager):
            if runner.allow_schedules and command in runner.host.commands:
                raise Conflict(
                    f"{job.name} is defined by [commands.{command}] in the file of the runner "
                    f"{manager}; change or remove it there, or pause the job here",
                    code="managed_by_runner",
                )


def may_maintain(runner: str, job: Job) -> bool:
    """Whether a job runs a named command on one runner alone, and is named after both."""
    target, command = job.spec.target, _named_command(job)
    own = isinstance(target, CommandTarget) and target.runner == (runner,)
    return own and command is not None and job.name == managed_job_name(runner, command)


def _named_command(job: Job) -> str | None:
    target = job.spec.target
    return target.command if isinstance(target, CommandTarget) and not target.shell else None


def split_paused(data: object) -> tuple[object, bool]:
    """Separate ``paused``, which only a runner may set, from a job's definition."""
    fields = dict(require_object(data))
    paused = fields.pop("paused", False)
    if not isinstance(paused, bool):
        raise InvalidInput.of("paused", "must be true or false", "type")
    return fields, paused


def managed_job_name(runner: str, command: str) -> str:
    """Return the name of the job that a runner maintains for a command."""
    return f"{runner}.{command.lower()}"
