"""The fields and the validation of ``sqs`` targets."""

import re
from collections.abc import Mapping
from typing import Annotated

from pydantic import Field

from tocsin.domain.targets.http import HttpTarget
from tocsin.domain.targets.sqs import (
    EXAMPLE_URL,
    MAX_ATTRIBUTES,
    QUEUE_URL,
    SqsTarget,
)
from tocsin.services.jobs.targets import http
from tocsin.services.jobs.targets.base import Problems, TargetDefaults, TargetSchema, target_problem
from tocsin.services.jobs.targets.http_schema import (
    MAX_SQS_BODY,
    CredentialName,
    MessageIn,
    RequestOut,
)
from tocsin.services.jobs.targets.message import check_routing_template

_ATTRIBUTE = re.compile(r"(?!aws\.|amazon\.)[\w-]+(\.[\w-]+)*", re.ASCII | re.IGNORECASE)
_FORBIDDEN = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f\ufffe\uffff]")


class _RequestFields(MessageIn, total=False):
    sqs: Annotated[
        str | None,
        Field(
            max_length=500,
            description="Send a message to this SQS queue. Needs an AWS `credential` and a body.",
            examples=[EXAMPLE_URL],
        ),
    ]
    credential: CredentialName
    message_group: Annotated[
        str | None,
        Field(
            max_length=128,
            description="With `sqs`. Accepts placeholders. A FIFO queue defaults to the job's id.",
        ),
    ]


class _ResponseFields(RequestOut, total=False):
    sqs: str
    credential: str
    message_group: str


def _read_target(data: _RequestFields, problems: Problems, defaults: TargetDefaults) -> SqsTarget:
    url, group = str(data["sqs"]), data.get("message_group") or ""
    if data.get("credential") is None:
        message = "is required: the name of a credential of type aws"
        problems.append(target_problem("credential", message, "required"))
    if data.get("body") is None and not data.get("body_text"):
        empty = "body" if data.get("body_text") is None else "body_text"
        problems.append(
            target_problem(empty, "is required: SQS rejects an empty message", "required")
        )
    if found := _FORBIDDEN.search(data.get("body_text") or ""):
        message = f"contains U+{ord(found[0]):04X}, which SQS rejects"
        problems.append(target_problem("body_text", message, "invalid"))
    if not re.fullmatch("[!-~]*", check_routing_template("message_group", group, problems)):
        message = "may contain only ASCII letters, digits and punctuation"
        problems.append(target_problem("message_group", message, "pattern"))
    _check_attributes(data.get("headers") or {}, problems)
    if not QUEUE_URL.fullmatch(url):
        message = f"must be a queue URL, such as {EXAMPLE_URL}"
        problems.append(target_problem("sqs", message, "invalid_url"))
        return SqsTarget(request=HttpTarget(url=url))
    request = http.read_request(data, "sqs", url, problems, defaults, max_body=MAX_SQS_BODY)
    return SqsTarget(request=request, message_group=group)


def _check_attributes(headers: Mapping[str, str], problems: Problems) -> None:
    if len(headers) > MAX_ATTRIBUTES:
        message = f"has more than {MAX_ATTRIBUTES} attributes: SQS allows 10, including Tocsin's"
        problems.append(target_problem("headers", message, "too_long"))
    for name, value in headers.items():
        field = f"headers.{name[:100]}"
        if not _ATTRIBUTE.fullmatch(name):
            message = "must be letters, digits, _, - and dots, and not start with AWS. or Amazon."
            problems.append(target_problem(field, message, "invalid"))
        elif not value:
            problems.append(
                target_problem(field, "needs a value: SQS rejects an empty one", "required")
            )


SCHEMA = TargetSchema(
    kind=SqsTarget.kind,
    request=_RequestFields,
    response=_ResponseFields,
    read=_read_target,
    exclusive=http.SCHEMA.exclusive,
)
