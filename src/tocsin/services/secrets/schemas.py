"""Request schemas for secrets."""

from typing import Annotated

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.services.common.schemas import Duration
from tocsin.services.common.validation import STRICT

MIN_VALUE = 4
"""Minimum characters of a value. A shorter one could not be masked reliably."""

MAX_VALUE = 65_536
"""Maximum bytes of a value."""


@with_config(STRICT)
class SecretIn(TypedDict, total=False):
    """Either the value of a secret, which is never returned, or its source."""

    value: Annotated[str, Field(min_length=MIN_VALUE, max_length=MAX_VALUE)]
    source: Annotated[
        str,
        Field(
            max_length=1_000,
            description="Where the value is: `vault:MOUNT/data/PATH#FIELD` or `file:/PATH`.",
        ),
    ]
    overlap: Annotated[
        Duration,
        Field(
            description="For a signing key: how long the previous value also signs; up to 30 "
            "days, by default 0."
        ),
    ]
    in_body: Annotated[
        bool,
        Field(
            description="Whether a job's body may use it. If left out, it stays as it is, or "
            "false. It can be sent alone."
        ),
    ]


@with_config(STRICT)
class RotationIn(TypedDict, total=False):
    """How a signing key is replaced."""

    overlap: Annotated[
        Duration,
        Field(description="How long the previous key also signs; up to 30 days, by default 24 h."),
    ]
