"""The outputs of a command: the files that its runner has read, and the runners that cannot."""

import re
from collections.abc import Iterable, Mapping

from tocsin.domain.deferred.attempts import DeferredRun, WorkerResult
from tocsin.domain.executions.declared_outputs import (
    Found,
    Unusable,
    describe_secret,
    format_outputs,
    name_variable,
    read_file,
)
from tocsin.domain.executions.model import TriggerKind
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import JobSpec
from tocsin.domain.runners import command_runs
from tocsin.domain.runners.command_results import OutputFile
from tocsin.domain.runners.model import OUTPUTS_VERSION, Runner, RunnerStatus
from tocsin.domain.schedule.zones import format_local_time
from tocsin.domain.targets.command import CommandTarget
from tocsin.domain.wording.phrases import format_namespace_option


def read_files(files: Mapping[str, OutputFile] | None, result: WorkerResult) -> Found:
    """Read the outputs from the files of a command that has ended with a result."""

    def read(name: str, file: OutputFile) -> str | Unusable:
        if file.secret is not None:
            return describe_secret(file.secret)
        if file.problem is not None:
            return Unusable(file.problem)
        return read_file(name, file.text, has_failed=result.error_kind is not None)

    return {name: read(name, file) for name, file in (files or {}).items()}


def format_redirection(name: str) -> str:
    """Return the line with which a shell script gives an output. It fails if no variable has it."""
    return f'echo "${{{name}?}}" > "${name_variable(name)}"'


def describe_cure(run: DeferredRun, runner: Runner, files: Mapping[str, OutputFile] | None) -> str:
    """Say how a command can give its first missing output, and how to save this run's period."""
    names = run.attempt.outputs.names if run.attempt.outputs else ()
    if not (missing := [name for name in names if name not in (files or ())]):
        return ""
    cure = f"write its file, even if that stays empty, as in `{format_redirection(missing[0])}`"
    if not runner.host.reads_outputs:
        cure = f"upgrade the runner {runner.name} to {OUTPUTS_VERSION} or newer, and {cure}"
    elif files is None:
        cure = f"the runner {runner.name} no longer had its file"
    execution, period = run.execution, "PERIOD"
    is_scheduled = execution.trigger is TriggerKind.SCHEDULE or execution.original_fire_time
    if run.job and is_scheduled and not (execution.is_custom or run.job.spec.schedule.is_on_demand):
        period = format_local_time(execution.logical_time, run.job.spec.schedule.timezone)
    mark = f"tocsin jobs mark {execution.job_name} done {period} {format_outputs(names)}"
    return f"{cure}. For this run, use `{mark}{format_namespace_option(execution.namespace)}`"


def leaves_to_newer_runner(
    run: DeferredRun, runner: Runner, registered: Iterable[Runner], now: Millis
) -> bool:
    """Whether a runner that cannot read a run's outputs should leave it to one that is online.

    If there is none, the old one runs it, because the work matters more than its outputs.
    """
    if runner.host.reads_outputs or not (run.job and run.job.spec.outputs):
        return False
    return any(
        other.host.reads_outputs
        and other.status(now) is RunnerStatus.ONLINE
        and command_runs.can_assign(run, other, now)
        for other in registered
    )


def list_printed_outputs(spec: JobSpec) -> list[str]:
    """Return the outputs that a job's script seems to print as ``NAME=``, and not to write."""
    return [
        name
        for name in list_unseen_outputs(spec)
        if isinstance(spec.target, CommandTarget)
        and re.search(rf"(?i:echo|print|puts|write|log)\b.{{0,200}}\b{name}=", spec.target.command)
    ]


def list_unseen_outputs(spec: JobSpec) -> list[str]:
    """Return the outputs of a command whose variables do not occur in the job's own text."""
    if not isinstance(target := spec.target, CommandTarget):
        return []
    return [name for name in spec.outputs if name_variable(name) not in target.command]
