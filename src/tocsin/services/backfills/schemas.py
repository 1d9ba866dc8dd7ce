"""The requests for a backfill and for a repair, and their range."""

from typing import Annotated, Required

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import Millis
from tocsin.services.common.local_times import FORMS, read_local_range
from tocsin.services.common.schemas import RepeatUncertain
from tocsin.services.common.validation import STRICT
from tocsin.services.jobs.parameters import ParamValue
from tocsin.services.periods.references import PeriodRef

_Bound = Annotated[str, Field(max_length=64, examples=["2026-12-01"])]

BackfillIn = TypedDict(
    "BackfillIn",
    {
        "from": Required[
            Annotated[_Bound, Field(description=f"Included: {FORMS}, in the job's time zone.")]
        ],
        "to": Annotated[_Bound | None, Field(description="Included too; by default now.")],
        "all": Annotated[
            bool | None,
            Field(description="Also run the periods that are done, uncertain, waived or unknown."),
        ],
        "repeat_uncertain": RepeatUncertain,
        "downstream": Annotated[
            bool | None,
            Field(description="Also run the jobs that wait for these periods, and theirs in turn."),
        ],
        "params": Annotated[
            dict[str, ParamValue] | None,
            Field(max_length=100, description="Values of the job's parameters for each run."),
        ],
    },
    total=False,
)
BackfillIn.__doc__ = "A range of a job's past scheduled times."
with_config(STRICT)(BackfillIn)


@with_config(STRICT)
class SelectedPeriodIn(TypedDict, total=False):
    """A period to repair."""

    job: Annotated[
        str | None,
        Field(max_length=100, description="An id or name; by default the job in the path."),
    ]
    period: Required[PeriodRef]


RepairIn = TypedDict(
    "RepairIn",
    {
        "from": Annotated[
            _Bound | None,
            Field(description=f"Included: {FORMS}, in the job's time zone. By default no limit."),
        ],
        "to": Annotated[_Bound | None, Field(description="Included too; by default now.")],
        "periods": Annotated[
            list[SelectedPeriodIn] | None,
            Field(
                max_length=5_000,
                description="Instead of a range, runs these periods, even if they need a check, "
                "and the periods of parents that they need and that are not done.",
            ),
        ],
        "repeat_uncertain": Annotated[
            bool | None,
            Field(description="Also run the undone work with the status `check`."),
        ],
    },
    total=False,
)
RepairIn.__doc__ = (
    "What a repair runs: by default the undone work with the status `not_done`. With `from` or "
    "`to`, it runs the failed periods in that range, listed or not."
)
with_config(STRICT)(RepairIn)


def read_range(
    start: str | None, end: str | None, timezone: str, now: Millis
) -> tuple[Millis, Millis]:
    """Return the first and last past instant of a range; raises ``InvalidInput`` if invalid."""
    since, until = read_local_range(start, end, timezone)
    if since > now:
        raise InvalidInput.of("from", f"{start!r} is in the future; only past periods can run")
    return since, min(until, now)
