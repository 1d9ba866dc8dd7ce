"""The request schema of a calendar."""

from typing import Annotated, Final, TypeAlias

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.services.common.validation import STRICT

MAX_DATES: Final = 4_000
"""The most days that a calendar can list, in ranges too."""

MAX_IMPORT: Final = 500_000
"""Characters."""

_Code: TypeAlias = Annotated[str, Field(min_length=1, max_length=100)]
_Dates: TypeAlias = Annotated[
    list[Annotated[str, Field(max_length=200)]] | None, Field(max_length=MAX_DATES)
]
_Texts: TypeAlias = Annotated[list[_Code] | None, Field(max_length=100)]


@with_config(STRICT)
class CalendarIn(TypedDict, total=False):
    """The business days that schedules share: all days except weekends and closed days."""

    name: str | None
    description: Annotated[str | None, Field(max_length=2_000)]
    country: Annotated[
        _Code | None, Field(description="Closes its public holidays.", examples=["DE"])
    ]
    region: Annotated[
        _Code | None, Field(description="A state or province of `country`.", examples=["BY"])
    ]
    market: Annotated[
        _Code | None, Field(description="Closes an exchange's holidays.", examples=["XNYS"])
    ]
    weekend: Annotated[
        list[_Code] | None,
        Field(
            max_length=7,
            description="By default that of the country or market, or else Saturday and Sunday.",
            examples=[["sat", "sun"]],
        ),
    ]
    closed: Annotated[
        _Dates,
        Field(
            description="Dates or ranges, each with an optional name.",
            examples=[["2027-01-04", "2027-12-24..2027-12-31 Winter break"]],
        ),
    ]
    open: Annotated[_Dates, Field(description="Dates or ranges that are open in any case.")]
    until: Annotated[
        _Code | None,
        Field(
            description="The last date for which the lists are complete; an incident opens 90 "
            "days before. By default the end of the last listed year, not counting a winter break.",
            examples=["2030-12-31"],
        ),
    ]
    import_text: Annotated[
        str | None,
        Field(
            max_length=MAX_IMPORT,
            description="The content of an iCalendar file, or one date per line. Its dates are "
            "added to `closed`; the text is not stored. Observances are left out, and "
            "designated working days are added to `open`.",
        ),
    ]
    import_only: Annotated[
        _Texts,
        Field(
            description="Import only the entries whose name, type or category contains one of "
            "these texts, even observances.",
            examples=[["Federal Holiday"]],
        ),
    ]
    import_except: Annotated[
        _Texts, Field(description="Leave out the entries that contain one of these texts.")
    ]


READ_ONLY: Final = frozenset(
    {"version", "created_at", "updated_at", "closed_weekdays", "days", "known_until", "library"}
)
