"""What Tocsin reads from another service's webhook: a delivery id and declared parameters."""

import json
from collections.abc import Mapping
from functools import cached_property
from typing import Any
from urllib.parse import parse_qsl

from tocsin.domain.errors import InvalidInput
from tocsin.domain.jobs.parameters import Parameter

ID_HEADERS = (
    "webhook-id",  # Standard Webhooks, and Tocsin's own calls
    "svix-id",
    "x-github-delivery",
    "x-shopify-event-id",
    "x-atlassian-webhook-identifier",
    "i-twilio-idempotency-token",
    "idempotency-key",  # GitLab, and any script
)
"""The headers that stay the same when a sender repeats a delivery."""

_FORM = "application/x-www-form-urlencoded"
_MAX_FORM_FIELDS = 1_000


class Delivery:
    """One request to a trigger URL. ``headers`` has lower-case names."""

    def __init__(self, headers: Mapping[str, str], query: Mapping[str, str], body: bytes) -> None:
        self._headers, self._query, self._body = headers, query, body

    @property
    def is_greeting(self) -> bool:
        """Whether this is the event with which GitHub checks a new webhook."""
        return self._headers.get("x-github-event") == "ping"

    @property
    def id(self) -> str | None:
        """The id by which the sender marks repetitions, if it has one."""
        for name in ID_HEADERS:
            if value := self._headers.get(name):
                return value
        if "stripe-signature" in self._headers and (event := _find(self._content, "id")):
            return str(event)
        return None

    def values(self, params: Mapping[str, Parameter]) -> dict[str, object]:
        """Return what the query, or else the body, has for each parameter."""
        query = self._query
        return {
            name: query[name] if name in query else _find(self._content, one.path or name)
            for name, one in params.items()
        }

    @cached_property
    def _content(self) -> object:
        """The body as JSON or as a form. Raises ``InvalidInput`` if it is neither."""
        body = self._body.strip()
        if not body:
            return {}
        try:
            # `curl -d` labels JSON as a form.
            if _FORM in self._headers.get("content-type", "").lower() and body[:1] not in b"{[":
                pairs = parse_qsl(
                    body.decode(), True, errors="strict", max_num_fields=_MAX_FORM_FIELDS
                )
                form = dict(pairs)
                wraps_json = form.get("payload", "").startswith("{")  # As GitHub's and Slack's do.
                return _load_json(form["payload"]) if wraps_json else form
            return _load_json(self._body)
        except (ValueError, RecursionError):
            raise InvalidInput.of("", "the body must be JSON or a URL-encoded form") from None


def _load_json(text: str | bytes) -> Any:
    """Parse JSON, keeping numbers as they were written."""
    return json.loads(text, parse_int=str, parse_float=str)


def _find(content: Any, path: str) -> object:
    """Return the value at a path such as ``commits.0.id``, or ``None``."""
    if isinstance(content, dict) and path in content:
        return content[path]
    for step in path.split("."):
        if isinstance(content, dict):
            content = content.get(step)
        elif isinstance(content, list) and step.isdecimal() and int(step) < len(content):
            content = content[int(step)]
        else:
            return None
    return content
