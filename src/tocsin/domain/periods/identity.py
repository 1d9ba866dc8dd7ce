"""Which period a run belongs to."""

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping
from hashlib import blake2b
from typing import NamedTuple, Self

from tocsin.domain.executions.model import Execution, TriggerKind, execution_id, fire_time_from_id
from tocsin.domain.executions.run_context import NO_CONTEXT
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import JobSpec
from tocsin.domain.jobs.parameters import with_defaults

_UUID = "[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"
_ID = re.compile(f"p([0-9]{{1,14}})(?:_({_UUID})?(?:_([0-9a-z-]{{1,36}}))?)?")


class PeriodKey(NamedTuple):
    """The identity of one of a job's periods."""

    time: Millis
    """The fire time that the target receives."""
    trigger_id: str = ""
    """The id of the triggered run that began the period, if any. Unscheduled children share it."""
    variant: str = ""
    """Separates the runs with a custom body or parameters from the others for that time."""

    @property
    def is_regular(self) -> bool:
        """Whether the time alone identifies the period."""
        return not (self.trigger_id or self.variant)

    @property
    def id(self) -> str:
        """The text by which the API names the period."""
        return f"p{self.time}_{self.trigger_id}_{self.variant}".rstrip("_")

    @classmethod
    def from_id(cls, text: str) -> Self | None:
        """Read an ``id``; return ``None`` for any other text."""
        match = _ID.fullmatch(text)
        return None if match is None else cls(int(match[1]), match[2] or "", match[3] or "")

    def first_run_ids(self, job_id: str) -> tuple[str, ...]:
        """Return the ids that the run which began the period can have."""
        own = execution_id(job_id, self.time, self.trigger_id)
        return (own, self.trigger_id) if self.trigger_id else (own,)


def params_variant(spec: JobSpec, params: Mapping[str, str] | None) -> str:
    """Return the ``variant`` for runs with these parameters; empty if they are the defaults."""
    defaults = with_defaults(spec.params, None)
    custom = sorted(with_defaults(spec.params, params).items() - defaults.items())
    return blake2b(repr(custom).encode(), digest_size=8).hexdigest() if custom else ""


def find_trigger_id(run: Execution) -> str:
    """Return the ``trigger_id`` of a run's period."""
    if run.context is not None and run.context.trigger_id:
        return run.context.trigger_id
    if run.retry_of is None:
        return run.id if run.trigger is TriggerKind.MANUAL and not run.original_fire_time else ""
    # A retry that was stored before format 5 has no `trigger_id` in its context. If the run that it
    # repeats has the period's time in its id but is not the scheduled run, that run is the trigger.
    time = run.logical_time
    is_first = fire_time_from_id(run.retry_of) == time
    return run.retry_of if is_first and run.retry_of != execution_id(run.job_id, time) else ""


def period_key(spec: JobSpec, run: Execution, first: Execution | None = None) -> PeriodKey:
    """Return the key of a run's period. ``first`` is the earliest known run that it repeats."""
    first = first or run
    time = run.original_fire_time or first.logical_time
    trigger_id = find_trigger_id(first)
    if trigger_id or not first.is_custom:
        return PeriodKey(time, trigger_id)
    if first.input is not None:
        return PeriodKey(time, variant=first.retry_of or first.id)
    # The run had custom parameters when it started. It keeps a period of its own even if an edit
    # has since made those values the defaults.
    context = first.context or NO_CONTEXT
    variant = context.variant or params_variant(spec, context.params)
    return PeriodKey(time, variant=variant or "custom")


def group_by_period(spec: JobSpec, runs: Iterable[Execution]) -> dict[PeriodKey, list[Execution]]:
    """Sort a job's runs into their periods. A repeat stays with the run that it repeats."""
    by_id = {run.id: run for run in runs}
    groups = defaultdict(list)
    for run in by_id.values():
        first = run
        while first.retry_of in by_id:
            first = by_id[first.retry_of]
        groups[period_key(spec, run, first)].append(run)
    return groups
