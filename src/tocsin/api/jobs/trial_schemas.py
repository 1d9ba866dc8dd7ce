"""Response schemas for test calls and redacted requests."""

from typing import Annotated, Any, cast

from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.executions.schemas import AttemptOut
from tocsin.domain.jobs.codec import attempts_to_json
from tocsin.services.jobs.trial_calls import RedactedRequest, SentRequest, Trial


class RequestHeaderOut(TypedDict):
    """A header of a request."""

    name: str
    value: str


class ShownRequestOut(TypedDict):
    """A request with placeholders filled in and sensitive values masked."""

    method: str
    url: str
    headers: list[RequestHeaderOut]
    body: str
    truncated: bool


class TrialOut(TypedDict):
    """The result of a test call, which is not stored."""

    request: ShownRequestOut | None
    attempt: AttemptOut


class SentOut(TypedDict):
    """The HTTP request that an execution sent, reconstructed from the job's definition."""

    request: Annotated[
        ShownRequestOut | None, Field(description="null: the target writes to the log.")
    ]
    current: Annotated[
        bool,
        Field(description="false: the job was changed since, and this is how it is defined now."),
    ]


def trial_json(trial: Trial) -> TrialOut:
    """Render a test call's result."""
    (attempt,) = attempts_to_json([trial.attempt])
    return {"request": _render_request(trial.request), "attempt": cast("Any", attempt)}


def sent_request_json(sent: SentRequest) -> SentOut:
    """Render the HTTP request that an execution sent as JSON, with secrets masked."""
    return {"request": _render_request(sent.request), "current": sent.current}


def _render_request(rendered: RedactedRequest | None) -> ShownRequestOut | None:
    if rendered is None:
        return None
    return {
        "method": rendered.method,
        "url": rendered.url,
        "headers": [{"name": name, "value": value} for name, value in rendered.headers],
        "body": rendered.body,
        "truncated": rendered.truncated,
    }
