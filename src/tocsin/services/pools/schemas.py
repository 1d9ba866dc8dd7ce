"""The request schema of a pool."""

from typing import Annotated, Final

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.services.common.schemas import Duration
from tocsin.services.common.validation import STRICT


@with_config(STRICT)
class PoolIn(TypedDict, total=False):
    """Limits that a pool's jobs share on all nodes. Set `concurrency`, `rate` or both."""

    name: str | None
    description: Annotated[str | None, Field(max_length=2_000)]
    concurrency: Annotated[
        int | None,
        Field(ge=0, le=10_000, description="Attempts that may run at once; 0 pauses the pool."),
    ]
    rate: Annotated[
        str | None,
        Field(
            max_length=20,
            description="Attempts that may start per `second`, `minute` or `hour`.",
            examples=["10/second"],
        ),
    ]
    burst: Annotated[
        int | None,
        Field(
            ge=1,
            le=1_000_000,
            description="Attempts that may start together after an idle time. By default those "
            "of a tenth of a second, and at least 1.",
        ),
    ]
    max_wait: Annotated[
        Duration, Field(description="A longer wait opens an incident; by default 15 minutes.")
    ]
    expire_after: Annotated[
        Duration | None,
        Field(description="An execution that has waited this long is cancelled; by default none."),
    ]


READ_ONLY: Final = frozenset(
    {"version", "created_at", "updated_at", "running", "waiting", "waiting_since"}
)
