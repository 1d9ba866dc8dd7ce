"""How a request selects undone work across jobs."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Annotated, Any, Literal, Required

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.alerts.policy.name_patterns import matches_any
from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.latest_time import is_latest_missing
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Period, Status
from tocsin.domain.periods.tracking import find_latest_period
from tocsin.services.common.local_times import FORMS, read_local_range, read_local_time
from tocsin.services.common.notes import Note
from tocsin.services.common.schemas import Duration, Tag
from tocsin.services.common.validation import STRICT

_Bound = Annotated[str, Field(max_length=64, examples=["2026-12-01"])]

_SelectionIn = TypedDict(
    "_SelectionIn",
    {
        "tags": Annotated[
            list[Tag] | None, Field(max_length=20, description="Only jobs with all of these tags.")
        ],
        "name": Annotated[
            Annotated[str, Field(min_length=1, max_length=100)] | None,
            Field(description="Only jobs whose name matches this pattern, such as `reminder-*`."),
        ],
        "jobs": Annotated[
            list[Annotated[str, Field(max_length=100)]] | None,
            Field(
                min_length=1,
                max_length=10_000,
                description="Only the jobs with these ids or names. The latest period of each "
                "counts even if it is not listed.",
            ),
        ],
        "from": Annotated[
            _Bound | None, Field(description=f"Included: {FORMS}, in each job's time zone.")
        ],
        "to": Annotated[_Bound | None, Field(description="Included too.")],
        "as_of": Annotated[
            _Bound | None,
            Field(description="That of the preview. What has changed since is not selected."),
        ],
    },
    total=False,
)


@with_config(STRICT)
class BulkMarkIn(_SelectionIn, total=False):
    """A person's decision about the undone work of many jobs."""

    status: Required[Literal["done", "skipped"]]
    note: Note


@with_config(STRICT)
class BulkRepairIn(_SelectionIn, total=False):
    """The undone work of many jobs that is to run again."""

    repeat_uncertain: Annotated[
        bool | None, Field(description="Also run the periods with the status `check`.")
    ]
    interval: Annotated[
        Duration | None, Field(description="Time between two runs, up to 1m; by default 1s.")
    ]


@dataclass(frozen=True, kw_only=True, slots=True)
class EntrySelection:
    """The entries of the list of undone work that match all the fields of a request."""

    tags: Collection[str]
    pattern: str | None
    job_ids: Collection[str] | None
    start: str | None
    end: str | None
    as_of: Millis

    def matches_name(self, name: str) -> bool:
        """Whether a job's name is among the selected ones."""
        return self.pattern is None or matches_any(name, [self.pattern])

    def list_periods(self, reader: PeriodReader, job: Job) -> list[Period]:
        """Return a job's selected periods, oldest first, including those that a run repeats."""
        is_named = self.job_ids is None or job.id in self.job_ids
        if not (is_named and self.matches_name(job.name) and {*self.tags} <= {*job.spec.tags}):
            return []
        keys = set(reader.list_entries(job))
        latest = None if self.job_ids is None else find_latest_period(reader, job)
        if latest is not None and latest.is_undone and is_latest_missing(reader, job, latest):
            keys.add(latest.key)
        periods = reader.load_periods(job, sorted(keys)).values()
        repair = reader.find_running_repair(job)
        new_repair = repair if repair and repair.created_at >= self.as_of else None
        return [
            period
            for period in periods
            if period.status not in {Status.DONE, Status.SKIPPED}
            and _find_last_change(period) <= self.as_of
            and not (new_repair and new_repair.will_run(period.key))
            and self._is_in_range(job, period)
        ]

    def _is_in_range(self, job: Job, period: Period) -> bool:
        zone = period.former_timezone or job.spec.schedule.timezone
        first, last = read_local_range(self.start, self.end, zone)
        return first <= period.key.time <= last


def read_selection(
    fields: Mapping[str, Any], job_ids: Collection[str] | None, now: Millis
) -> EntrySelection:
    """Build the selection of a validated request; raises ``InvalidInput`` if it names nothing."""
    # An empty variable in a script must not select everything.
    if not any(map(fields.get, ("tags", "name", "jobs", "from", "to"))):
        message = "is required without tags, jobs or a time; the pattern * selects all jobs"
        raise InvalidInput.of("name", message, "required")
    read_local_range(fields.get("from"), fields.get("to"), "UTC")
    as_of = fields.get("as_of")
    return EntrySelection(
        tags=fields.get("tags") or (),
        pattern=fields.get("name"),
        job_ids=job_ids,
        start=fields.get("from"),
        end=fields.get("to"),
        as_of=now if as_of is None else read_local_time(as_of, "as_of", "UTC").last,
    )


def _find_last_change(period: Period) -> Millis:
    """Return when a period was last given a run, a result, a mark or a doubt."""
    times = [period.key.time, *(run.finished_at or run.fire_time for run in period.runs)]
    return max(*times, period.mark.at if period.mark else 0, period.doubt.at if period.doubt else 0)
