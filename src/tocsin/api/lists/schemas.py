"""The bodies of the routes that change a list of jobs or monitors."""

from typing import Annotated, Any, Required, TypeAlias

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.api.http.schemas import Instant, Problem
from tocsin.api.jobs.schemas import JobOut
from tocsin.api.monitors.schemas import MonitorOut
from tocsin.services.common.notes import Note
from tocsin.services.common.pauses import PausedTimes, PauseEnd
from tocsin.services.common.validation import STRICT

MAX_LISTED = 1_000

_Refs: TypeAlias = Annotated[
    list[Annotated[str, Field(min_length=1, max_length=100)]],
    Field(min_length=1, max_length=MAX_LISTED, description="Names or ids."),
]
_Force: TypeAlias = Annotated[
    bool, Field(description="Treat each as a request for it alone would, and leave none out.")
]

_Bulk: TypeAlias = Annotated[
    bool,
    Field(description="Whether it is a bulk pause, which a bulk resume ends. By default it is."),
]


@with_config(STRICT)
class JobListIn(TypedDict, total=False):
    """Jobs to resume or delete."""

    jobs: Required[_Refs]
    force: _Force


class JobListPauseIn(JobListIn, total=False):
    """Jobs to pause, for how long, and why."""

    until: PauseEnd
    times: PausedTimes
    note: Note
    bulk: _Bulk


@with_config(STRICT)
class JobListUpdateIn(TypedDict):
    """Jobs to update."""

    jobs: _Refs
    patch: Annotated[
        dict[str, Any], Field(description="As for `PATCH /api/v1/jobs/{ref}`, without `name`.")
    ]


@with_config(STRICT)
class MonitorListIn(TypedDict, total=False):
    """Monitors to resume or delete."""

    monitors: Required[_Refs]
    force: _Force


class MonitorListPauseIn(MonitorListIn, total=False):
    """Monitors to pause, for how long, and why."""

    until: PauseEnd
    note: Note
    bulk: _Bulk


class ListedPauseOut(TypedDict):
    """A pause that is in effect."""

    since: Instant
    note: str | None


class _EntryOut(TypedDict, total=False):
    ref: Required[Annotated[str, Field(description="The name or id, as it was given.")]]
    status: Required[Annotated[int, Field(description="HTTP status for this entry.")]]
    changed: Annotated[bool, Field(description="False if it was in that state already.")]
    warnings: list[str]
    pause: Annotated[ListedPauseOut, Field(description="Only in the dry run of a resume.")]
    problem: Annotated[
        Problem, Field(description="Why it is left as it is. `force` overrides `needs_force`.")
    ]


class PausedRunsOut(TypedDict):
    """The scheduled runs of a tracked, hourly or rarer job that fall into a pause with an end."""

    first: Instant
    total: int


class ListedJobOut(_EntryOut, total=False):
    """The result for one job of a list."""

    job: Annotated[JobOut, Field(description="After a dry run, as it was before.")]
    owes_times: Annotated[
        bool, Field(description="The pause includes scheduled times that become undone work.")
    ]
    paused_runs: PausedRunsOut


class ListedMonitorOut(_EntryOut, total=False):
    """The result for one monitor of a list."""

    monitor: Annotated[
        MonitorOut, Field(description="After a deletion or a dry run, as it was before.")
    ]


class JobListOut(TypedDict):
    """The result for each job, in the order of the request."""

    items: list[ListedJobOut]


class MonitorListOut(TypedDict):
    """The result for each monitor, in the order of the request."""

    items: list[ListedMonitorOut]
