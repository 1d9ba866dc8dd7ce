"""The warnings about a saved job whose chain or hosts may not work as its owner expects."""

from collections.abc import Iterator, Sequence

from tocsin.domain.dependencies.graph import parent_job_names
from tocsin.domain.dependencies.inheritance import list_undecided
from tocsin.domain.dependencies.offers import follows_host, is_on_all_runners
from tocsin.domain.dependencies.parent_order import Parents, find_better_order
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, JobSpec
from tocsin.domain.runners.model import Runner
from tocsin.domain.runners.output_files import format_redirection, list_printed_outputs
from tocsin.domain.targets.command import CommandTarget
from tocsin.domain.wording.parents import describe_order


def may_need_advice(job: Job) -> bool:
    """Whether a job has a field about which its chain can need a warning. This reads nothing."""
    spec = job.spec
    is_special = len(spec.after) > 1 or bool(spec.outputs or (spec.after and spec.params))
    return is_special or (is_on_all_runners(spec) and bool(spec.pool or spec.on_failure))


def advise(
    spec: JobSpec, parents: Parents, handler: Job | None, runners: Sequence[Runner], now: Millis
) -> Iterator[str]:
    """Yield the warnings about a job, given the relatives that the caller can see."""
    for name in list_printed_outputs(spec):
        yield (
            f"its script seems to print the output {name}, but the log is not read; write "
            f"`{format_redirection(name)}`"
        )
    if order := find_better_order(spec, parents, now):
        yield describe_order(order)
    jobs = [parent for parent in parents if isinstance(parent, Job)]
    for parent in jobs:
        for name in list_undecided(spec, parent.spec):
            yield (
                f"its parameter {name} does not get the value that {parent.name} has; say "
                "`inherit: true` to take it, or `inherit: false`"
            )
    if len(apart := _list_parents_apart(spec, jobs, runners)) > 1:
        yield (
            f"its parents can run on different hosts, and it runs on that of {apart[0]}; if it "
            "needs the files of several, give them the name of one runner"
        )
    if isinstance(target := spec.target, CommandTarget) and target.all_runners:
        if spec.pool and target.at_once is None:
            yield (
                f"a run takes one slot of the pool {spec.pool}, and starts on all its hosts "
                "together; to limit the hosts that run at a time, set at_once"
            )
        if handler and follows_host(handler.spec) and not is_on_all_runners(handler.spec):
            yield (
                f"if it fails on several hosts, {handler.name} runs on only the first of them; "
                "to run that on each host where it started, give it all_runners"
            )


def _list_parents_apart(
    spec: JobSpec, parents: Sequence[Job], runners: Sequence[Runner]
) -> list[str]:
    """Return the parents whose host a child may follow, if those hosts can differ."""
    if not follows_host(spec) or is_on_all_runners(spec):
        return []
    names = {parent.name for parent in parents}
    hosts = {
        parent.name: _list_hosts(parent.spec, runners) & _list_hosts(spec, runners)
        for parent in parents
        if not is_on_all_runners(parent.spec)
        and not (follows_host(parent.spec) and names.intersection(parent_job_names(parent.spec)))
    }
    can_differ = len({name for own in hosts.values() for name in own}) > 1
    return [name for name, own in hosts.items() if own and can_differ]


def _list_hosts(spec: JobSpec, runners: Sequence[Runner]) -> set[str]:
    if not isinstance(target := spec.target, CommandTarget):
        return set()
    return {runner.name for runner in runners if runner.is_selected_by(target)}
