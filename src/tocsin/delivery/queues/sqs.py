"""The SQS JSON protocol over the node's HTTP client, so that egress rules and proxies apply."""

from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any
from urllib.parse import urljoin

import orjson

from tocsin.delivery.auth.client import AuthenticatedClient
from tocsin.delivery.executors.base import Outcome
from tocsin.delivery.http import HttpRequest
from tocsin.domain.executions.model import ErrorKind

MAX_RESPONSE = 2**16
MAX_RECEIVE_RESPONSE = 2**26
"""A response size limit that fits ten messages of 1 MiB in which every character is escaped."""


class SqsError(Exception):
    """A request to SQS failed."""

    def __init__(self, outcome: Outcome) -> None:
        super().__init__(outcome.error)
        self.outcome = outcome


@dataclass(frozen=True, kw_only=True, slots=True)
class SqsQueue:
    """A queue, and the named credential that gives access to it."""

    client: AuthenticatedClient
    namespace: str
    credential: str
    url: str
    timeout: float = 30.0
    """Seconds per request."""
    fresh_connection: bool = False
    may_send: Callable[[], bool] = lambda: True

    async def call(self, action: str, parameters: Mapping[str, Any]) -> dict[str, Any]:
        """Call an SQS API action and return its response; raises ``SqsError`` or ``NotSent``."""
        limit = MAX_RECEIVE_RESPONSE if action == "ReceiveMessage" else MAX_RESPONSE
        request = HttpRequest(
            method="POST",
            url=urljoin(self.url, "/"),
            headers=[
                ("Content-Type", "application/x-amz-json-1.0"),
                ("X-Amz-Target", f"AmazonSQS.{action}"),
            ],
            body=orjson.dumps({"QueueUrl": self.url, **parameters}),
            timeout=self.timeout,
            max_body=limit,
            excerpt=limit,
            fresh_connection=self.fresh_connection,
            may_send=self.may_send,
        )
        response, mask = await self.client.call(
            self.namespace, self.credential, request, aws_service="sqs"
        )
        if response.error_kind is not None:
            kind, error = ErrorKind(response.error_kind), mask(response.error or "")
            raise SqsError(Outcome(error_kind=kind, error=error, started=response.request_written))
        data = None
        with suppress(ValueError):
            data = orjson.loads(response.excerpt)
        if not isinstance(data, dict):
            data = {"message": response.excerpt}
        elif response.status == 200:
            return data
        code = mask(response.aws_error or "")
        reason = mask(str(data.get("message") or data.get("Message") or ""))
        parts = (f"{action} failed with status {response.status}", code, reason)
        raise SqsError(
            Outcome(
                error_kind=ErrorKind.PROTOCOL if response.status == 200 else ErrorKind.HTTP_STATUS,
                error=": ".join(filter(None, parts)),
                http_status=response.status,
                details={"error_code": code} if code else None,
            )
        )
