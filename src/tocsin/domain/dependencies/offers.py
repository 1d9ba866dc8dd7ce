"""What a run offers to the runs that follow it: its values, and its host."""

from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from tocsin.domain.dependencies.model import Offer
from tocsin.domain.executions.model import Execution
from tocsin.domain.executions.run_context import NO_CONTEXT
from tocsin.domain.jobs.model import JobSpec
from tocsin.domain.jobs.parameters import list_inherited, resolve_values
from tocsin.domain.runners.progress import has_started
from tocsin.domain.runners.rolling_runs import sort_naturally
from tocsin.domain.targets.command import CommandTarget


def list_offered_names(spec: JobSpec) -> set[str]:
    """Return the names of the values that a job's runs have: its outputs and its parameters."""
    return {*spec.outputs, *spec.params}


def follows_host(spec: JobSpec) -> bool:
    """Whether a job is a command that runs where the run before it ran."""
    return isinstance(spec.target, CommandTarget) and bool(spec.target.same_runner)


def is_on_all_runners(spec: JobSpec) -> bool:
    """Whether a job is a command that runs on each of its hosts."""
    return isinstance(spec.target, CommandTarget) and spec.target.all_runners


def build_offer(
    spec: JobSpec,
    run: Execution | None,
    outputs: Mapping[str, str],
    runners: Sequence[str],
    *,
    to: JobSpec,
) -> Offer:
    """Return the part of a run's values and ``runners`` that the job ``to`` may take.

    ``spec`` is the run's own job. An output hides a parameter of its name, also if it is missing.
    """
    context = (run and run.context) or NO_CONTEXT
    params = resolve_values(spec.params, context.params, context.inherited)
    values = {name: params[name] for name in params if name not in spec.outputs} | dict(outputs)
    taken = {name: values[name] for name in list_inherited(to.params) if name in values}
    # An empty output passes only a parameter with an empty default, and stays one beyond that.
    passed = {name for name in context.inherited or () if name in spec.params}
    sources = {*outputs, *(name for name in passed if spec.params[name].default == "")}
    empty = tuple(name for name, value in taken.items() if not value and name in sources)
    offer = Offer(values=taken, empty_outputs=empty)
    if runners and follows_host(to) and isinstance(spec.target, CommandTarget):
        return replace(offer, runners=tuple(runners), labels=spec.target.runner)
    return offer


def find_host(run: Execution) -> list[str]:
    """Return, in a list, the one runner on which a command last started, if it did."""
    attempt = run.last_started_attempt
    worker = (attempt.details or {}).get("worker") if attempt and not attempt.shares else None
    return [worker] if isinstance(worker, str) else []


def list_started_hosts(run: Execution) -> list[str]:
    """Return the runners on which a command for all runners has started, in any attempt."""
    shares = (share for attempt in run.attempts for share in attempt.shares.items())
    return sort_naturally({name for name, own in shares if has_started(own)})


def list_failed_hosts(run: Execution) -> list[str]:
    """Return the runners on which a failed command has failed in the end."""
    shares = next((attempt.shares for attempt in reversed(run.attempts) if attempt.shares), {})
    failed = (name for name, share in shares.items() if share.get("status") == "failed")
    return sort_naturally(failed) if shares else find_host(run)
