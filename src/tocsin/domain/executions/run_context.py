"""What an execution stores besides its times and results. Ordinary runs have none of it."""

from typing import Any

import msgspec
from msgspec.structs import replace

from tocsin.domain.access.audit import ANONYMOUS, Actor
from tocsin.domain.dependencies.model import Offer, ParentWait
from tocsin.domain.instant import Millis
from tocsin.domain.periods.series import Series
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.nominal_times import nominal_time
from tocsin.domain.value import Value


class Starter(Value, frozen=True, kw_only=True):
    """The person, key or trigger URL that has requested a run."""

    type: str
    """As for an ``Actor``."""
    name: str


def as_starter(actor: Actor) -> Starter | None:
    """Name who requests a run; without authentication, that is unknown."""
    return None if actor == ANONYMOUS else Starter(type=actor.type, name=actor.name)


class RunContext(Value, frozen=True, kw_only=True, omit_defaults=True):
    """The optional values of one execution, stored as one JSON column.

    A new field needs only a default: unset fields are not stored, and unknown ones are ignored.
    Storing a result leaves the column as it is.
    """

    params: dict[str, str] | None = None
    """The values of the job's parameters. Retries keep them."""
    since: Millis | None = None
    """The value of ``{{ since }}``, from the first attempt on."""
    period_start: Millis | None = None
    """For a backfill's run, where its period begins, by the schedule at the time of the request."""
    wait: ParentWait | None = None
    partial: bool = False
    """Whether a run has its own body or parameters, and so does not cover its window or period."""
    for_children: bool = False
    """Whether children accept the run even if it is partial, as after an edit of a default."""
    nominal_time: Millis | None = None
    """The scheduled time before a calendar moved the run. Later edits and retries keep it."""
    trigger_id: str = ""
    """The id of the triggered run whose period this run repeats, or has inherited from a parent."""
    origin: str | None = None
    """The id of the unscheduled job or monitor at which an inherited period began."""
    covers: tuple[Series, ...] | None = None
    """If the job has parents, the earlier periods in the run's window that the parents had done."""
    repair: bool = False
    """Whether a repair started the run."""
    variant: str = ""
    """If the run has custom parameters, their hash, which gives it a period of its own."""
    extra: bool | None = None
    """Whether a scheduled job's trigger is an extra run; ``None`` if that was not recorded."""
    at_most_once: bool | None = None
    """Whether the call was made under ``at_most_once``. Set only when an edit changes the mode."""
    period_key: str | None = None
    """The value of ``Tocsin-Period-Key``, if that is not the run's id."""
    timezone: str | None = None
    """The time zone of the period's date, if an edit has since given the job another one."""
    delivered: bool = False
    """Whether the run came through a trigger URL. Runs from before format 7 do not record it."""
    done_runners: tuple[str, ...] = ()
    """With ``all_runners``, the runners on which an earlier run has done the period."""
    runners: tuple[str, ...] = ()
    """The only runners that may take the run, if its trigger has named any."""
    narrowed: bool = False
    """Whether ``runners`` narrows a job with ``all_runners``, so that the run is ``partial``."""
    handles: str | None = None
    """For a failure handler's run, the id of the failed run that has triggered it."""
    handler_run: str | None = None
    """For a failed run, the id of its failure handler's run."""
    handler_skipped: str | None = None
    """For a failed run, the ``Reason`` for which its failure handler did not start."""
    rolled_back: bool = False
    """For a failed run on all runners, whether its handler may have undone the hosts' work."""
    offers: tuple[Offer, ...] = ()
    """What the runs that it follows have offered it; see ``dependencies.handover``."""
    inherited: dict[str, str] | None = None
    """The values that it has taken from ``offers``. Unlike ``params``, they are its usual work."""
    bound_runners: tuple[str, ...] = ()
    """The hosts that it has taken from ``offers``. Unlike ``runners``, they narrow no work."""
    early_attempt: int = 0
    """The number of the last attempt that a trigger has started before its retry was due."""
    retry_at: Millis = 0
    """When that retry was due."""
    started_by: Starter | None = None
    """Who has requested the run. A retry or repair names whoever asked for that."""
    chain_trigger: bool = False
    """Whether a backfill started the run for the trigger of a chain."""


NO_CONTEXT = RunContext()

_decode = msgspec.json.Decoder(RunContext).decode


def update_context(context: RunContext | None, **values: Any) -> RunContext | None:
    """Return a context with some fields replaced, or ``None`` if it would be empty."""
    updated = replace(context or NO_CONTEXT, **values)
    return None if updated == NO_CONTEXT else updated


def with_nominal_time(
    context: RunContext | None, schedule: Schedule, period: Millis
) -> RunContext | None:
    """Return a context with the period's original scheduled time, if a calendar has moved it."""
    if schedule.days is None or (nominal := nominal_time(schedule, period)) == period:
        return context
    return update_context(context, nominal_time=nominal)


def context_to_text(context: RunContext | None) -> str | None:
    """Serialize a context to the JSON text that is stored."""
    return None if context is None else msgspec.json.encode(context).decode()


def context_from_text(text: str) -> RunContext:
    """Decode a stored context; raises ``ValueError`` if it is corrupt."""
    return _decode(text)
