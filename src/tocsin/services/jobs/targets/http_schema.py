"""The fields of a ``url`` target in requests and responses."""

from typing import Annotated, Any, Final, Literal, NotRequired, Required

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.services.common.schemas import Duration, KeywordList
from tocsin.services.common.validation import AS_TEXT, STRICT

MAX_BODY: Final = 262_144
"""Bytes of a target's body, or of the body of a manual run: 256 KiB."""

MAX_SQS_BODY: Final = 1_048_576

MAX_URL: Final = 8_192
SECRET_PATTERN: Final = "^[A-Za-z][A-Za-z0-9_-]{0,99}$"  # noqa: S105  # of a name
METHOD_PATTERN: Final = "^[A-Za-z][A-Za-z-]{0,19}$"

TIMEOUT_DESCRIPTION: Final = (
    "For one attempt as a whole; 1 ms to 24 h. For a command up to 30 days, and by default none."
)

CredentialName = Annotated[
    str | None,
    Field(pattern="^[a-z0-9][a-z0-9._-]{0,99}$", description="The name of a credential."),
]


@with_config(STRICT)
class AuthIn(TypedDict, total=False):
    """Credentials for the `Authorization` header: `username` and `password`, or `token`.

    Password and token must use secrets: `{{ secret.NAME }}`.
    """

    type: Required[Literal["basic", "bearer"]]
    username: Annotated[str | None, Field(max_length=1_000)]
    password: Annotated[str | None, Field(max_length=8_192)]
    token: Annotated[str | None, Field(max_length=8_192)]


@with_config(STRICT)
class SigningIn(TypedDict):
    """The signing key of the call."""

    secret: Annotated[
        str,
        Field(
            pattern=SECRET_PATTERN,
            description="Name of a secret whose value is a signing key (`whsec_…`).",
        ),
    ]


@with_config(STRICT)
class DeferredIn(TypedDict, total=False):
    """Treat a 202 response as "running", and wait for a result at the call's report URL."""

    deadline: Annotated[
        Duration,
        Field(description="For one attempt, from its call to its result; 1 s to 30 d, default 1h."),
    ]
    heartbeat_timeout: Annotated[
        Duration,
        Field(description="The longest time between reports; at least 30 s. By default none."),
    ]
    on_silence: Annotated[
        Literal["fail", "wait", "retry"] | None,
        Field(
            description="When a heartbeat is overdue: `fail` the attempt (default), or `wait` for "
            "its result, open an incident, and never retry an unknown outcome. "
            "`retry` means `fail`."
        ),
    ]


class KeywordsIn(TypedDict, total=False):
    """The fields of the targets whose response or output can fail a run."""

    success_keywords: Annotated[
        KeywordList,
        Field(description="The response or output of a success must contain one of these."),
    ]
    failure_keywords: Annotated[
        KeywordList, Field(description="A run whose response or output contains one has failed.")
    ]


class KeywordsOut(TypedDict, total=False):
    """The keywords of a target in an API response."""

    success_keywords: list[str]
    failure_keywords: list[str]


class MessageIn(TypedDict, total=False):
    """The fields that HTTP requests share with all queue messages."""

    headers: Annotated[
        dict[str, Annotated[str, Field(max_length=8_192), AS_TEXT]] | None,
        Field(
            max_length=50,
            description="Names that Tocsin sets itself (Host, Content-Length, webhook-*, ...) "
            "are refused.",
        ),
    ]
    body: Annotated[
        Any,
        Field(
            description="Any JSON value, sent as JSON: up to 256 KiB (`sqs`: 1 MiB), 64 levels. "
            "null: no body."
        ),
    ]
    body_text: Annotated[
        # Each kind checks its own limit, so that the error can name it.
        Annotated[str, Field(json_schema_extra={"maxLength": MAX_SQS_BODY})] | None,
        Field(description="Text, sent as it is (UTF-8); as large as `body` may be."),
    ]
    timeout: Annotated[Duration, Field(description=TIMEOUT_DESCRIPTION)]


class BinaryMessageIn(MessageIn, total=False):
    """The fields that HTTP requests share with AMQP messages."""

    body_base64: Annotated[
        str | None,
        Field(max_length=MAX_BODY // 3 * 4 + 4, description="Bytes as base64, sent decoded."),
    ]
    auth: Annotated[
        AuthIn | None, Field(description="Basic or bearer authentication; by default none.")
    ]


class RequestIn(BinaryMessageIn, KeywordsIn, total=False):
    """The HTTP request fields accepted by both ``url`` and ``function`` targets."""

    method: Annotated[str | None, Field(pattern=METHOD_PATTERN, description="By default POST.")]
    signing: Annotated[
        SigningIn | None,
        Field(description="By default calls are signed with the key of the namespace."),
    ]


class HttpIn(RequestIn, total=False):
    """The fields of a ``url`` target in an API request."""

    url: Annotated[
        str | None,
        Field(
            min_length=1,
            max_length=MAX_URL,
            description="http or https, without user, password or fragment.",
            examples=["https://example.com/hook"],
        ),
    ]
    credential: CredentialName
    deferred: Annotated[
        DeferredIn | None, Field(description="By default a 202 response ends the execution.")
    ]
    redirects: Annotated[
        int | None,
        Field(
            ge=0,
            le=10,
            description="Maximum redirects to follow; by default 0. 301, 302 and 303 turn a POST "
            "into a GET without a body; 307 and 308 keep both.",
        ),
    ]


class TargetAuth(TypedDict):
    """Credentials for the `Authorization` header. Secrets appear by name only."""

    type: Literal["basic", "bearer"]
    username: NotRequired[str]
    password: NotRequired[str]
    token: NotRequired[str]


class TargetSigning(TypedDict):
    """The signing key of the call."""

    secret: Annotated[str, Field(description="The name of a secret.")]


class TargetDeferred(TypedDict):
    """The time limits of work that continues after a 202 response."""

    deadline: Annotated[str, Field(examples=["1h"])]
    heartbeat_timeout: str | None
    on_silence: Literal["fail", "wait"]


class RequestOut(KeywordsOut, total=False):
    """The HTTP request fields returned for both ``url`` and ``function`` targets."""

    method: str
    headers: dict[str, str]
    body: Any
    body_text: str
    body_base64: str
    timeout: Annotated[str, Field(examples=["1h30m"])]
    auth: TargetAuth
    signing: TargetSigning


class HttpOut(RequestOut, total=False):
    """The fields of a ``url`` target in an API response."""

    url: str
    credential: str
    deferred: TargetDeferred
    redirects: int
