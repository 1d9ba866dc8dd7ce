"""Why no registered runner can run a job. That is no error, since jobs may precede their hosts."""

from collections.abc import Sequence
from difflib import get_close_matches

from tocsin.domain.errors import InvalidInput
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.runners.model import SERVER_LABEL, Runner
from tocsin.domain.targets.command import CommandTarget
from tocsin.domain.targets.function import FunctionTarget

NO_SCRIPTS = "the server runs no scripts."

_NAMED_RUNNERS = 3


def wanted_command(job: Job) -> CommandTarget | None:
    """Return a job's target if it is a command that may still be run."""
    target = job.spec.target
    has_ended = job.status in {JobStatus.CANCELLED, JobStatus.DELETED}
    return target if isinstance(target, CommandTarget) and not has_ended else None


def describe_retirement(job: Job) -> str:
    """Say why a retired job does not run, and what to do about it."""
    return f"{job.name} is retired: {describe_removal(job)}; put it back there, or delete the job"


def describe_removal(job: Job) -> str:
    """Say what no longer declares a retired job."""
    if runner := job.spec.managed_by:
        return f"the files of the runner {runner} no longer schedule the job"
    if isinstance(job.spec.target, FunctionTarget):
        return "its program no longer declares the job"
    return "its file set or its program no longer declares the job"


def require_possible_selector(target: CommandTarget, registered: Sequence[Runner]) -> None:
    """Raise ``InvalidInput`` if a target names several runners, and so can match none of them."""
    names = sorted({runner.name for runner in registered}.intersection(target.runner))
    if len(names) > 1 and not any(runner.is_selected_by(target) for runner in registered):
        message = (
            f"names the runners {', '.join(names)}, but one runner must have all entries; "
            "give them a shared label, and enter only that"
        )
        raise InvalidInput.of("target.runner", message, "several_runners")


def runner_warning(
    target: CommandTarget, registered: Sequence[Runner], script_advice: str = ""
) -> str | None:
    """Say which label or command the runners lack, if they cannot run a target.

    ``script_advice`` says how the server could run scripts, if that would help this namespace.
    """
    matching = [runner for runner in registered if runner.is_selected_by(target)]
    if not matching:
        known = {label for runner in registered for label in (runner.name, *runner.labels)}
        unknown = next((label for label in target.runner if label not in known), None)
        if unknown is None:
            return f"no runner has all of the labels {', '.join(target.runner)}"
        if unknown == SERVER_LABEL:
            return _describe_missing_server_runner(target, script_advice)
        hint = _suggest(unknown, known) or "; see 'tocsin runners list'"
        return f"no runner has the name or label {unknown}{hint}"
    if old := next((runner for runner in matching if runner.host.is_too_old), None):
        return f"the runner {old.name} is too old to get work; upgrade it"
    # The commands of a runner that has never connected are unknown.
    lacking = [
        runner
        for runner in matching
        if runner.last_seen_at is not None and not runner.allows(target)
    ]
    if not lacking or (len(lacking) < len(matching) and not target.all_runners):
        return None
    names = ", ".join(runner.name for runner in lacking[:_NAMED_RUNNERS])
    if (more := len(lacking) - _NAMED_RUNNERS) > 0:
        names += f" and {more} more"
    if target.shell is not None:
        if script_advice and all(runner.is_on_server for runner in lacking):
            return NO_SCRIPTS + script_advice
        return f"a script needs 'sudo tocsin runner setup --allow-any-command' on {names}"
    commands = {command for runner in lacking for command in runner.host.commands}
    hint = _suggest(target.command, commands)
    return f"the runner's file on {names} has no command {target.command}{hint}"


def _describe_missing_server_runner(target: CommandTarget, script_advice: str) -> str:
    if not script_advice:
        return "the server runs no commands for this namespace; see 'tocsin runners list'"
    if target.shell is None:
        return f"the server runs no commands, and a named one needs --runner-file.{script_advice}"
    return NO_SCRIPTS + script_advice


def _suggest(word: str, known: set[str]) -> str:
    return "".join(
        f"; did you mean {match}?" for match in get_close_matches(word, sorted(known), n=1)
    )
