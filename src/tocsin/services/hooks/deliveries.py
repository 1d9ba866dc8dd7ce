"""What Tocsin reads from another service's webhook: a delivery id and declared parameters."""

from collections.abc import Mapping
from dataclasses import dataclass

import msgspec

from tocsin.domain.errors import InvalidInput
from tocsin.domain.jobs.parameters import Parameter
from tocsin.services.hooks.bodies import MISSING, find_value, parse_body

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
    values: Mapping[str, object]
    """The parameters that the request has."""


class DeliveryReader:
    """Reads one request to a trigger URL. ``headers`` has lower-case names."""

    def __init__(
        self, headers: Mapping[str, str], query: Mapping[str, str], params: Mapping[str, Parameter]
    ) -> None:
        self._headers = headers
        self._id = next(filter(None, map(headers.get, ID_HEADERS)), None)
        self._has_id_in_body = self._id is None and "stripe-signature" in headers
        self._values = {name: query[name] for name in params if name in query}
        self._paths = {
            name: param.path or name for name, param in params.items() if name not in query
        }

    @property
    def is_greeting(self) -> bool:
        """Whether this is the event with which GitHub checks a new webhook."""
        return self._headers.get("x-github-event") == "ping"

    @property
    def needs_body(self) -> bool:
        """Whether the body may have the id or a parameter."""
        return not self.is_greeting and (self._has_id_in_body or bool(self._paths))

    def read(self, body: bytes) -> Delivery:
        """Return the delivery; raises ``InvalidInput`` if the body is neither JSON nor a form."""
        try:
            content = parse_body(body, self._headers.get("content-type", ""))
            found = {name: find_value(content, path) for name, path in self._paths.items()}
            event = find_value(content, "id") if self._has_id_in_body else None
        except (ValueError, RecursionError, msgspec.DecodeError):
            raise InvalidInput.of("", "the body must be JSON or a URL-encoded form") from None
        return Delivery(
            id=event if event and isinstance(event, str) else self._id,
            values={name: value for name, value in found.items() if value is not MISSING}
            | self._values,
        )
