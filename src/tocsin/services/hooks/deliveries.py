"""What Tocsin reads from another service's webhook: a delivery id and declared parameters."""

from collections.abc import Mapping
from dataclasses import dataclass

import msgspec

from tocsin.domain.errors import InvalidInput
from tocsin.domain.jobs.parameters import Parameter
from tocsin.services.hooks.bodies import MISSING, find_value, parse_body
from tocsin.services.jobs.parameters import read_values

ID_HEADERS = (
    "webhook-id",  # Standard Webhooks, and Tocsin's own calls
    "svix-id",
    "x-github-delivery",
    "x-shopify-event-id",
    "shopify-webhook-id",
    "x-shopify-webhook-id",
    "x-atlassian-webhook-identifier",
    "i-twilio-idempotency-token",
    "idempotency-key",  # GitLab, and any script
)
"""The headers that stay the same when a sender repeats a delivery."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Delivery:
    """What counts of a request to a trigger URL."""

    id: str | None
    """The id by which the sender marks repetitions, if it has one."""
    params: Mapping[str, str]
    """The value of each of the job's parameters."""


class DeliveryReader:
    """Reads one request to a trigger URL. ``headers`` has lower-case names."""

    def __init__(
        self, headers: Mapping[str, str], query: Mapping[str, str], params: Mapping[str, Parameter]
    ) -> None:
        self.is_greeting = headers.get("x-github-event") == "ping"
        """Whether this is the event with which GitHub checks a new webhook."""
        self._params = params
        self._content_type = headers.get("content-type", "")
        self.header_id = next(filter(None, map(headers.get, ID_HEADERS)), None)
        self.has_id_in_body = self.header_id is None and "stripe-signature" in headers
        self._values = {name: query[name] for name in params if name in query}
        self._paths = {
            name: param.path or name for name, param in params.items() if name not in query
        }

    @property
    def needs_body(self) -> bool:
        """Whether the body may have the id or a parameter."""
        return not self.is_greeting and (self.has_id_in_body or bool(self._paths))

    def read(self, body: bytes | bytearray) -> Delivery:
        """Return the delivery; raises ``InvalidInput`` if the body or a value is invalid."""
        if self.is_greeting:
            return Delivery(id=None, params={})
        try:
            content = parse_body(bytes(body), self._content_type)
            found = {name: find_value(content, path) for name, path in self._paths.items()}
            event = find_value(content, "id") if self.has_id_in_body else None
        except ValueError, RecursionError, msgspec.DecodeError:
            raise InvalidInput.of("", "the body must be JSON or a URL-encoded form") from None
        values = {name: value for name, value in found.items() if value is not MISSING}
        return Delivery(
            id=event if event and isinstance(event, str) else self.header_id,
            params=read_values(self._params, values | self._values),
        )
