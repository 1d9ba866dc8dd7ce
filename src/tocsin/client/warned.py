"""How the warning in a response's header reaches the result of a request."""

from collections.abc import Mapping
from typing import Any


class WarnedResponse(dict[str, Any]):
    """A JSON object whose response also had a warning."""

    warning: str


def warnings_of(data: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the warning of a JSON object's response, and the one among its own fields."""
    of_request = data.warning if isinstance(data, WarnedResponse) else None
    return tuple(dict.fromkeys(filter(None, (of_request, data.get("warning")))))
