"""Request parsing for the emulated scheduler APIs, which accept unknown and null fields."""

from collections.abc import Mapping, Sequence
from math import isfinite
from typing import Any

from starlette.requests import Request

from tocsin.api.http.body import read_untyped_json
from tocsin.api.http.warnings import ignore_fields
from tocsin.domain.errors import FieldProblem, InvalidInput
from tocsin.services.common.nesting import MAX_DEPTH, require_depth

_CRON = {
    5: "minute, hour, day, month, day of the week",
    6: "second, minute, hour, day, month, day of the week",
}


class RequestFields:
    """Typed access to the fields of a request body, collecting validation errors."""

    def __init__(self, data: object) -> None:
        if not isinstance(data, dict):
            raise InvalidInput.of("", "must be an object", "type")
        require_depth(data, MAX_DEPTH, "")
        self._data: Mapping[str, Any] = {
            name: value for name, value in data.items() if value is not None
        }
        self._problems: list[FieldProblem] = []
        self._unread: set[str] = set()

    @classmethod
    async def from_request(cls, request: Request, limit: int) -> RequestFields:
        """Parse the body as JSON regardless of content type; an empty body is ``{}``.

        The response warns of the fields that the route does not read.
        """
        body = cls(await read_untyped_json(request, limit))
        body._unread = ignore_fields(request, body._data)
        return body

    def __contains__(self, name: str) -> bool:
        return name in self._data

    def __getitem__(self, name: str) -> Any:
        """Return a field's raw value, or ``None``."""
        self._unread.discard(name)
        return self._data.get(name)

    def add_error(self, name: str, message: str, code: str = "invalid") -> None:
        """Record a validation error for a field."""
        self._problems.append(FieldProblem(field=name, message=message, code=code))

    def raise_if_invalid(self) -> None:
        """Raise ``InvalidInput`` if any error was recorded."""
        if self._problems:
            raise InvalidInput(self._problems)

    def require(self, *names: str) -> None:
        """Record an error for each missing or empty field."""
        for name in names:
            if self._data.get(name, "") == "":
                self.add_error(name, "is required", "required")

    def text(self, name: str, max_length: int = 8_192) -> str | None:
        """Return a string field; ``None`` if missing or empty."""
        value = self[name]
        if value is None:
            return None
        if not isinstance(value, str):
            self.add_error(name, "must be a string", "type")
            return None
        if len(value) > max_length:
            self.add_error(name, f"must be at most {max_length:,} characters", "too_long")
        return value or None

    def choice(self, name: str, choices: Sequence[str]) -> str | None:
        """Return a field's value if it is among ``choices``; record an error if not."""
        value = self[name]
        if value is None or value == "":
            return None
        if value not in choices:
            self.add_error(name, f"must be one of {', '.join(choices)}", "not_one_of")
            return None
        return str(value)

    def boolean(self, name: str) -> bool | None:
        """Return a boolean field."""
        value = self[name]
        if value is None or isinstance(value, bool):
            return value
        self.add_error(name, "must be true or false", "type")
        return None

    def nested_object(self, name: str) -> dict[str, Any] | None:
        """Return a field whose value is a JSON object; record an error for any other type."""
        value = self[name]
        if value is None or isinstance(value, dict):
            return value
        self.add_error(name, "must be an object", "type")
        return None

    def number(self, name: str, *, within: str) -> int | float | None:
        """Return a non-negative number from the nested object ``within``, or record an error.

        Call ``nested_object`` first to check that ``within`` is an object.
        """
        value = (self._data.get(within) or {}).get(name)
        if value is None:
            return None
        if isinstance(value, bool) or not isinstance(value, int | float) or not isfinite(value):
            self.add_error(f"{within}.{name}", "must be a number", "type")
        elif value < 0:
            self.add_error(f"{within}.{name}", "must be at least 0", "out_of_range")
        else:
            return value
        return None

    def cron(self, name: str, *counts: int) -> str | None:
        """Return a cron expression; record an error unless its field count is in ``counts``."""
        value = self.text(name)
        if value is not None and len(value.split()) not in counts:
            count = counts[0]
            self.add_error(
                name,
                f"has {len(value.split())} fields, and {count} are expected: {_CRON[count]}",
                "invalid_cron",
            )
        return value
