"""The responses about backfills and repairs, and their rendering."""

from collections.abc import Sequence
from typing import Annotated

from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.http.schemas import Instant, NamesParents
from tocsin.api.periods.schemas import JobPeriodOut, PeriodOfJobOut, entry_json, period_json
from tocsin.domain.alerts.incident import awaited_json
from tocsin.domain.backfills.model import Backfill, BackfillState
from tocsin.domain.backfills.next_run import find_repair_params
from tocsin.domain.backfills.selection import Blockade, Selection
from tocsin.domain.dependencies.model import as_awaited
from tocsin.domain.dependencies.waits import describe_blockade
from tocsin.domain.instant import format_instant, format_optional
from tocsin.domain.periods.series import count_times
from tocsin.domain.periods.tracking import Entry
from tocsin.domain.schedule.zones import format_local_time
from tocsin.services.backfills.service import BackfillView, RequestedRepair

MAX_PREVIEWED = 100
MAX_REMAINING = 1_000


class BlockedJobOut(NamesParents):
    """A job downstream, with the periods for which other parents will not let it run."""

    job_name: str
    periods: int
    cause: Annotated[str, Field(examples=["it needs customers to do that period first"])]


class BackfillPreviewOut(TypedDict):
    """What a backfill would run."""

    scheduled: Annotated[int, Field(description="The number of scheduled times in the range.")]
    total: Annotated[int, Field(description="Of these, the periods that would run.")]
    succeeded: Annotated[int, Field(description="Left out, because they are done or waived.")]
    unfinished: Annotated[int, Field(description="Left out, because they are in progress.")]
    uncertain: Annotated[
        int,
        Field(
            description="Left out, also downstream, because they may have succeeded. "
            "Only `repeat_uncertain` or `all` runs them."
        ),
    ]
    timezone: str
    periods: Annotated[
        list[str],
        Field(description=f"The first {MAX_PREVIEWED} that would run, in the job's time zone."),
    ]
    downstream: Annotated[
        dict[str, int], Field(description="The periods of each further job, except `blocked` ones.")
    ]
    blocked: list[BlockedJobOut]


class BackfillFailureOut(NamesParents):
    """A period whose run failed or was cancelled."""

    fire_time: Instant
    execution_id: str
    error: str


class ChildBackfillOut(TypedDict):
    """The progress of a backfill that follows another."""

    job_id: str
    job_name: str
    state: BackfillState
    total: int
    succeeded: int
    failed: int
    blocked: int
    uncertain: int
    remaining: int


class BackfillOut(TypedDict):
    """A backfill and its progress."""

    id: str
    job_id: str
    state: Annotated[
        BackfillState,
        Field(description="`failed` if it has ended with failed, blocked or uncertain periods."),
    ]
    first: Annotated[Instant, Field(description="The first scheduled time in the range.")]
    last: Instant
    timezone: Annotated[str, Field(description="That of the job at the start.")]
    all: bool
    repeat_uncertain: bool
    repair: Annotated[bool, Field(description="Whether it is part of a repair.")]
    params: dict[str, str]
    downstream: Annotated[list[str], Field(description="The jobs whose backfills follow this one.")]
    children: Annotated[list[ChildBackfillOut], Field(description="Their progress.")]
    total: Annotated[int, Field(description="The sum of the next four numbers.")]
    succeeded: int
    failed: int
    blocked: Annotated[int, Field(description="Not run, for lack of a parent's success.")]
    remaining: int
    left_out: Annotated[int, Field(description="Further periods, which get no run.")]
    uncertain: Annotated[
        int, Field(description="Those of them that may have succeeded; see `repeat_uncertain`.")
    ]
    next_period: Annotated[Instant | None, Field(description="The oldest one that remains.")]
    execution_id: Annotated[str | None, Field(description="Its unfinished run.")]
    waiting_for: Annotated[str | None, Field(description="Why the next run has not started.")]
    restored: Annotated[bool, Field(description="Whether a restore has stopped it until a resume.")]
    failures: Annotated[
        list[BackfillFailureOut], Field(description="Those that have not succeeded since.")
    ]
    dismissed: Annotated[bool, Field(description="Cancelled, so its failures raise no alert.")]
    created_at: Instant
    created_by: str
    finished_at: Instant | None


class BackfillList(TypedDict):
    """A job's newest backfills, newest first."""

    items: list[BackfillOut]
    next_cursor: None


class RepairStepOut(TypedDict):
    """The periods of one job that a repair runs, or awaits if they are in progress."""

    job_id: str
    job_name: str
    timezone: str
    total: int
    periods: Annotated[
        list[JobPeriodOut],
        Field(description=f"The oldest {MAX_PREVIEWED}; none in a replayed response."),
    ]
    params: Annotated[list[dict[str, str]], Field(description="What each of these periods sends.")]
    backfill_id: Annotated[str | None, Field(description="Null in a preview.")]


class RemainingPeriodOut(PeriodOfJobOut, NamesParents):
    """A period that a repair leaves to a user's decision."""

    advice: str
    command: Annotated[
        str | None, Field(description="The part of `advice` that runs the period anyway.")
    ]
    selectable: Annotated[bool, Field(description="Whether selecting it does the same.")]


class RepairChoiceOut(PeriodOfJobOut):
    """A period that can be selected for a repair."""

    preselected: Annotated[bool, Field(description="Whether a repair without a selection runs it.")]


class RepairOut(TypedDict):
    """What a repair runs, and what it leaves."""

    total: Annotated[int, Field(description="The periods of all steps.")]
    steps: Annotated[list[RepairStepOut], Field(description="Parents first.")]
    remaining_total: int
    remaining: Annotated[
        list[RemainingPeriodOut], Field(description=f"The first {MAX_REMAINING:,}, parents first.")
    ]
    other_entries_total: int
    other_entries: Annotated[
        list[PeriodOfJobOut],
        Field(description="The chain's further undone work, which runs only if it is selected."),
    ]
    under_way: Annotated[
        list[PeriodOfJobOut],
        Field(description="Without a selection, the missing work that a run is trying again."),
    ]
    choices: Annotated[
        list[RepairChoiceOut],
        Field(
            description=f"The first {MAX_REMAINING:,} of the chain's entries and latest periods."
        ),
    ]
    more: Annotated[bool, Field(description="Whether a limit has left periods to another repair.")]


def preview_json(
    selections: Sequence[Selection], blockades: Sequence[Blockade]
) -> BackfillPreviewOut:
    """Render the periods that a backfill would run."""
    own, *downstream = selections
    blocked = {blockade.job.id: blockade.periods for blockade in blockades}
    timezone = own.job.spec.schedule.timezone
    scheduled, total = len(own.scheduled), len(own.wanted)
    return {
        "scheduled": scheduled,
        "total": total,
        "succeeded": scheduled - total - own.unfinished - own.uncertain,
        "unfinished": own.unfinished,
        "uncertain": sum(selection.uncertain for selection in (own, *downstream)),
        "timezone": timezone,
        "periods": [
            format_local_time(period.key.time, timezone) for period in own.wanted[:MAX_PREVIEWED]
        ],
        "downstream": {
            child.job.name: len(child.wanted) - blocked.get(child.job.id, 0) for child in downstream
        },
        "blocked": [
            {
                "job_name": job.name,
                "periods": count,
                "cause": describe_blockade(needs),
                **awaited_json(as_awaited(needs)),
            }
            for job, count, needs in blockades
        ],
    }


def repair_json(repair: RequestedRepair) -> RepairOut:
    """Render a repair, or its preview."""
    plan = repair.plan
    steps = [_step_json(step, repair.backfills.get(step.job.id)) for step in plan.steps]
    return {
        "total": sum(step["total"] for step in steps),
        "steps": steps,
        "remaining_total": len(plan.leftovers),
        "remaining": [
            {
                **entry_json(Entry(job, period)),
                "advice": advice.text,
                "command": advice.command,
                "selectable": advice.is_choice,
                **awaited_json(awaited),
            }
            for job, period, advice, awaited in plan.leftovers[:MAX_REMAINING]
        ],
        "other_entries_total": len(others := plan.other_entries),
        "other_entries": list(map(entry_json, others[:MAX_REMAINING])),
        "under_way": list(map(entry_json, plan.under_way[:MAX_REMAINING])),
        "choices": [
            {**entry_json(choice.entry), "preselected": choice.is_preselected}
            for choice in plan.choices[:MAX_REMAINING]
        ],
        "more": plan.more,
    }


def _step_json(step: Selection, backfill: Backfill | None) -> RepairStepOut:
    return {
        "job_id": step.job.id,
        "job_name": step.job.name,
        "timezone": step.job.spec.schedule.timezone,
        "total": len(step.wanted) if backfill is None else backfill.total + backfill.left_out,
        "periods": [period_json(step.job, period) for period in step.wanted[:MAX_PREVIEWED]],
        "params": [find_repair_params(step.job, period) for period in step.wanted[:MAX_PREVIEWED]],
        "backfill_id": None if backfill is None else backfill.id,
    }


def backfill_json(view: BackfillView) -> BackfillOut:
    """Render a backfill."""
    backfill = view.backfill
    return {
        "id": backfill.id,
        "job_id": backfill.job_id,
        "state": backfill.state,
        "first": format_instant(backfill.first),
        "last": format_instant(backfill.last),
        "timezone": backfill.timezone,
        "all": backfill.all,
        "repeat_uncertain": backfill.repeat_uncertain,
        "repair": backfill.repair,
        "params": backfill.params or {},
        "downstream": list(backfill.downstream),
        "children": [
            {
                "job_id": job.id,
                "job_name": job.name,
                "state": child.state,
                "total": child.total,
                "succeeded": child.succeeded,
                "failed": child.failed,
                "blocked": count_times(child.blocked),
                "uncertain": child.uncertain,
                "remaining": child.remaining,
            }
            for job, child in view.children
        ],
        "total": backfill.total,
        "succeeded": backfill.succeeded,
        "failed": backfill.failed,
        "blocked": count_times(backfill.blocked),
        "remaining": backfill.remaining,
        "left_out": backfill.left_out,
        "uncertain": backfill.uncertain,
        "next_period": format_optional(backfill.next_period),
        "execution_id": backfill.execution_id,
        "waiting_for": None if backfill.waiting_for is None else backfill.waiting_for.description,
        "restored": backfill.running and backfill.restored,
        "failures": [
            {
                "fire_time": format_instant(failure.fire_time),
                "execution_id": failure.execution_id,
                "error": failure.error,
                **awaited_json(failure.awaited),
            }
            for failure in backfill.failures
        ],
        "dismissed": backfill.dismissed,
        "created_at": format_instant(backfill.created_at),
        "created_by": backfill.created_by,
        "finished_at": format_optional(backfill.finished_at),
    }
