"""Handover: the values and the host that a run takes from the runs that it follows.

Every run passes here when it is first claimed, whether a schedule, a trigger for a date, a retry,
a repair or a backfill has created it. Its further attempts keep what it has taken.

1. Each parent makes an ``Offer``, from the run that has done the period which this run needs. A
   failure handler's run has had the failed run's offer since its creation.
2. A parameter with ``inherit`` takes the offered value of its name. Its default counts only if the
   runs before it are known to have no such value. If a value is unknown, unusable or in dispute,
   the run fails without a call. It never gets that of another period.
3. A command with ``same_runner`` is bound to the first offered host that its labels select. A job
   that is no command, and has no schedule of its own, passes on the hosts of its parents.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from tocsin.domain.dependencies.model import Need, Offer
from tocsin.domain.dependencies.offers import (
    build_offer,
    find_host,
    follows_host,
    is_on_all_runners,
    list_offered_names,
)
from tocsin.domain.executions.model import Attempt, ErrorKind, Execution, State, close_execution
from tocsin.domain.executions.run_context import NO_CONTEXT, RunContext, update_context
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.jobs.model import Job, JobSpec
from tocsin.domain.jobs.parameters import Parameter, find_value_problem, list_inherited
from tocsin.domain.periods.parents import (
    check_needs_of_date,
)
from tocsin.domain.periods.reader import PeriodReader, load_period_of
from tocsin.domain.periods.refusals import refuses_repeats
from tocsin.domain.periods.state import Period, PeriodState
from tocsin.domain.runners.model import Runner
from tocsin.domain.targets.command import CommandTarget

_RUNS_SEARCHED = 50
"""How many of the newest runs of a parent without fixed times are searched for a success."""


class _Offers(NamedTuple):
    """What the runs before a run offer it."""

    made: Sequence[Offer]
    unknown: Mapping[str, str] = {}
    """By name, why the value that a parent would offer cannot be read."""
    earlier: Sequence[RunContext] = ()
    """The contexts of the earlier runs of its own period, newest first."""
    sources: Mapping[str, str] = {}
    """By the name of a value, the id of a parent's run that has given it."""


class _Unusable(Exception):
    """A parameter cannot get its value; the message says why."""


def needs_handover(run: Execution, job: Job) -> bool:
    """Whether a claimed run has yet to take something from other runs, or to choose its hosts."""
    spec, context = job.spec, run.context or NO_CONTEXT
    if run.attempts:
        return False
    is_follower = bool(spec.after or context.handles)
    takes = is_follower and (follows_host(spec) or bool(list_inherited(spec.params)))
    return takes or bool(context.done_runners)


def hand_over(reader: PeriodReader, run: Execution, job: Job) -> Execution:
    """Return a claimed run with the values and the host that it takes, or else as failed."""
    spec, context = job.spec, run.context or NO_CONTEXT
    names = list_inherited(spec.params)
    # Only a custom run has values of its own. Another may have stored a default before an edit.
    stored = (context.params or {}).items()
    given = {name: value for name, value in stored if context.partial or name not in names}
    offers = _Offers(context.offers) if context.handles else _read_parents(reader, run, job)
    try:
        taken = {
            name: _take(name, spec.params[name], offers) for name in names if name not in given
        }
    except _Unusable as error:
        return _fail(run, str(error), reader.now)
    inherited = {name: value for name, value in taken.items() if value is not None} or None
    before = next((other.inherited for other in offers.earlier if other.inherited), inherited)
    done = _find_done_runners(reader, run, job) if before == inherited else ()
    if done != context.done_runners and refuses_repeats(job):
        cause = (
            f"the success on {context.done_runners[0]} was for other work, and the job "
            "must never repeat a call; to run it on all hosts, retry with --repeat"
        )
        refused = replace(run, context=update_context(context, inherited=inherited))
        return _fail(refused, cause, reader.now)
    bound = update_context(
        context,
        done_runners=done,
        params=given or None,
        offers=tuple(offer for offer in offers.made if offer.values or offer.runners),
        inherited=inherited,
        bound_runners=() if context.runners else _choose_hosts(reader, job, offers),
    )
    return replace(run, context=bound)


def _find_done_runners(reader: PeriodReader, run: Execution, job: Job) -> tuple[str, ...]:
    """Return the hosts that a rerun was to leave out, unless they have changed while it waited."""
    planned = (run.context or NO_CONTEXT).done_runners
    is_outdated = planned and set(planned) & set(load_period_of(reader, job, run).repeated_runners)
    return () if is_outdated else planned


def _read_parents(reader: PeriodReader, run: Execution, job: Job) -> _Offers:
    period = load_period_of(reader, job, run)
    earlier = [other.context for other in period.runs if other.context and other.id != run.id]
    kept = {offer.parent_id: offer for context in earlier[::-1] for offer in context.offers}
    made: list[Offer] = []
    unknown: dict[str, str] = {}
    sources: dict[str, str] = {}
    for need, link, _, needed, _ in check_needs_of_date(reader, job, period):
        if not isinstance(parent := link.subject, Job):
            continue
        is_expired = needed is not None and needed.state is PeriodState.UNKNOWN
        # If a need names no period, a rerun keeps the success that the first run has taken.
        if (needed is None or is_expired) and parent.id in kept:
            made.append(kept[parent.id])
            continue
        found = needed or _find_newest_done(reader, parent, need)
        offer, is_done = _read_offer(reader, parent, found, job.spec)
        if found and follows_host(job.spec) and not is_on_all_runners(job.spec):
            for earlier_offer in _look_behind(reader, parent, found, job.spec, set()):
                runners, labels = earlier_offer.runners, offer.labels or earlier_offer.labels
                offer = replace(offer, runners=offer.runners + runners, labels=labels)
        made.append(replace(offer, parent_id=parent.id))
        if found and found.decided_by and not found.mark:
            sources |= dict.fromkeys(offer.values, found.decided_by.id)
        if not is_done:
            why = "its parent's run has expired" if is_expired else "its parent has not done it"
            unknown |= dict.fromkeys(list_offered_names(parent.spec), why)
    return _Offers(made, unknown, earlier, sources)


def _look_behind(
    reader: PeriodReader, job: Job, period: Period, child: JobSpec, seen: set[str]
) -> Iterator[Offer]:
    """Yield the offers of the nearest commands before a job that runs on no host itself."""
    if isinstance(job.spec.target, CommandTarget) or not job.spec.inherits_schedule:
        return
    for need, link, _, needed, _ in check_needs_of_date(reader, job, period):
        parent = link.subject
        if isinstance(parent, Job) and parent.id not in seen:
            seen.add(parent.id)
            if found := needed or _find_newest_done(reader, parent, need):
                yield _read_offer(reader, parent, found, child)[0]
                yield from _look_behind(reader, parent, found, child, seen)


def _find_newest_done(reader: PeriodReader, parent: Job, need: Need) -> Period | None:
    """Return the newest done period of a parent, among the several that a need accepts."""
    if need.since is None:
        return None
    first, last = 0 if need.after else need.since, reader.now + DAY
    keys, _ = reader.find_keys(parent, first, last, limit=_RUNS_SEARCHED)
    keys.update(reader.load_marks(parent.id, need.since, last))
    usual = {key._replace(variant="") for key in keys}
    accepted = [
        period
        for period in reader.load_periods(parent, usual, for_children=True).values()
        if period.state is PeriodState.DONE
        and (need.accepts(period.key.time) or _find_end(period) > (need.after or last))
    ]
    return max(accepted, key=lambda period: (_find_end(period), period.key), default=None)


def _find_end(period: Period) -> Millis:
    run, mark = period.decided_by, period.mark
    return mark.at if mark else (run and run.finished_at) or 0


def _read_offer(
    reader: PeriodReader, parent: Job, period: Period | None, child: JobSpec
) -> tuple[Offer, bool]:
    """Return what a parent's period offers, and whether it is done. If not, it offers no values."""
    if period is None:
        return Offer(), False
    is_done, success = period.state is PeriodState.DONE, period.decided_by
    if period.state is PeriodState.IN_PROGRESS:  # Its success counts until the repeat has ended.
        success = next((run for run in period.runs if run.state is State.SUCCEEDED), None)
        is_done = success is not None
    if is_done and success is not None:
        # A period has its successes without their attempts.
        run: Execution | None = reader.load_inputs(success)
        outputs = run.attempts[-1].outputs if run and run.attempts else {}
    else:
        started = (run for run in period.runs if run.last_started_attempt)
        run = next(started, period.runs[0] if period.runs else None)
        outputs = period.mark.outputs if period.mark else {}
    hosts = [] if run is None or is_on_all_runners(child) else find_host(run)
    offer = build_offer(parent.spec, run, outputs, hosts, to=child)
    return offer if is_done else replace(offer, values={}, empty_outputs=()), is_done


def _take(name: str, declared: Parameter, offers: _Offers) -> str | None:
    """Return the offered value of a parameter; ``None`` if it gets its default."""
    values = {offer.values[name] for offer in offers.made if name in offer.values}
    if len(values) > 1:
        raise _Unusable(f"its parents give different values for the parameter {name}")
    if values:
        _require_one_line(name, value := values.pop(), declared, offers)
        if value != declared.default and (problem := find_value_problem(value, declared)):
            raise _Unusable(f"the inherited value of the parameter {name} {problem.message}")
        return value
    if why := offers.unknown.get(name):
        raise _Unusable(f"the parameter {name} has no value for this period, because {why}")
    if declared.default is None:
        raise _Unusable(f"the parameter {name} has no value, because the run before it gave none")
    return None


def _require_one_line(name: str, value: str, declared: Parameter, offers: _Offers) -> None:
    start = f"the parameter {name} needs one line, but the run before it gave"
    run_id = offers.sources.get(name)
    rerun = f", run `tocsin runs retry {run_id}`, and then retry this run" if run_id else ""
    if "\n" in value:
        raise _Unusable(f"{start} {value.count('\n') + 1:,}; correct that job{rerun}")
    if declared.default != "" and any(name in offer.empty_outputs for offer in offers.made):
        choice = 'If this job may run without a value, give the parameter `default: ""`'
        raise _Unusable(f"{start} an empty output; correct that job{rerun}. {choice}")


def _fail(run: Execution, error: str, now: Millis) -> Execution:
    attempt = Attempt(
        number=1,
        started_at=now,
        duration_ms=0.0,
        error_kind=ErrorKind.NOT_STARTED,
        error=f"not started: {error}",
        node="",
        started=False,
        sent=False,
    )
    return close_execution(replace(run, owner=None), State.FAILED, None, now, attempts=(attempt,))


def _choose_hosts(reader: PeriodReader, job: Job, offers: _Offers) -> tuple[str, ...]:
    """Return the first offered host that a job selects; with ``all_runners``, each of them."""
    target = job.spec.target
    if not (isinstance(target, CommandTarget) and any(offer.runners for offer in offers.made)):
        return ()
    registered = {runner.name: runner for runner in reader.list_runners(job.namespace)}
    was_bound = {name for context in offers.earlier for name in context.bound_runners}
    hosts = tuple(
        name
        for offer in offers.made
        for name in offer.runners
        if _selects(target, name, registered.get(name), offer.labels, was_bound)
    )
    return hosts if target.all_runners else hosts[:1]


def _selects(
    target: CommandTarget,
    name: str,
    runner: Runner | None,
    labels: Collection[str],
    was_bound: Collection[str],
) -> bool:
    """Whether a target's labels select a host, or did so before that was removed."""
    if runner is not None:
        return runner.is_selected_by(target)
    return name in was_bound or {name, *labels}.issuperset(target.runner)
