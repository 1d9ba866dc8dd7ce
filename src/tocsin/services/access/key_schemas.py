"""Request schemas for keys and sessions."""

from typing import Annotated, Final, Literal, Required

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.services.common.schemas import Duration, OptionalInstant, Tag
from tocsin.services.common.validation import STRICT

NAMESPACE_PATTERN: Final = "^(\\*|[a-z0-9][a-z0-9._-]{0,62})$"
RATE_PATTERN: Final = "^(off|[1-9][0-9]{0,5}/(second|minute|hour))$"
MAX_SECRET: Final = 200

RoleName = Literal["viewer", "operator", "editor", "admin"]
ActionName = Literal[
    "read",
    "trigger",
    "pause",
    "resume",
    "retry",
    "cancel",
    "ping",
    "acknowledge",
    "define",
    "command",
    "admin",
]


@with_config(STRICT)
class KeyIn(TypedDict, total=False):
    """A key to create."""

    name: Required[
        Annotated[
            str,
            Field(
                min_length=1,
                max_length=100,
                description="Identifies who uses the key.",
                examples=["ci"],
            ),
        ]
    ]
    role: Required[
        Annotated[
            RoleName,
            Field(
                description="`viewer` reads; `operator` also triggers, pauses, resumes, retries, "
                "cancels, pings and acknowledges; `editor` also defines; `admin` also manages keys "
                "and people, and reads the audit log."
            ),
        ]
    ]
    namespace: Annotated[
        str | None,
        Field(
            pattern=NAMESPACE_PATTERN,
            description="`*`: all namespaces. Defaults to the request's namespace.",
        ),
    ]
    tags: Annotated[
        list[Tag] | None,
        Field(max_length=20, description="Limits the key to jobs with one of these tags."),
    ]
    actions: Annotated[
        list[ActionName] | None,
        Field(
            min_length=1,
            max_length=11,
            description="Limits the key to these actions of its role. An editor can save command "
            "jobs only if this lists `command`.",
        ),
    ]
    rate_limit: Annotated[
        str | None,
        Field(
            pattern=RATE_PATTERN,
            description="Write limit, such as `100/minute`, or `off`. Defaults to the creating "
            "key's limit, or else the server's.",
        ),
    ]
    expires_in: Annotated[Duration, Field(description="Lifetime; 1 s to 3650 d.")]
    expires_at: Annotated[
        OptionalInstant,
        Field(
            description="Alternative to `expires_in`. Without either, the key inherits the "
            "creating key's expiry, if any."
        ),
    ]


@with_config(STRICT)
class RotateIn(TypedDict, total=False):
    """Options for rotating a key."""

    overlap: Annotated[
        Duration,
        Field(description="How long the old secret stays valid; up to 90d, by default 24h."),
    ]


@with_config(STRICT)
class SignInIn(TypedDict):
    """Sign-in credentials."""

    key: Annotated[str, Field(min_length=1, max_length=MAX_SECRET)]


KEY_READ_ONLY: Final = frozenset(
    {"id", "prefix", "status", "created_at", "created_by", "last_used_at", "revoked_at", "key"}
)
