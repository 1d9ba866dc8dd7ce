"""The token in a report URL, which authorizes reports about one deferred attempt."""

import hashlib
import re
import secrets
from typing import Final, Self

from tocsin.domain.value import Value

REPORT_PATH: Final = "/api/v1/runs"
REPORT_HEADER: Final = "Tocsin-Report-Url"

_TOKEN = re.compile(r"([0-9a-f-]{36})\.([1-9][0-9]{0,3})\.([A-Za-z0-9_-]{43})")


class ReportToken(Value, frozen=True):
    """An execution id, an attempt number and 256 random bits, of which only a hash is stored."""

    execution_id: str
    number: int
    secret: str

    @classmethod
    def generate(cls, execution_id: str, number: int) -> Self:
        """Create a token for an attempt."""
        return cls(execution_id, number, secrets.token_urlsafe(32))

    @classmethod
    def parse(cls, text: str) -> Self | None:
        """Parse the last segment of a report URL; return ``None`` if it is malformed."""
        match = _TOKEN.fullmatch(text)
        return None if match is None else cls(match[1], int(match[2]), match[3])

    @property
    def hash(self) -> str:
        """The SHA-256 of the secret."""
        return hashlib.sha256(self.secret.encode()).hexdigest()

    def url(self, server: str) -> str:
        """Return the report URL at a server's public address."""
        return f"{server.rstrip('/')}{REPORT_PATH}/{self.execution_id}.{self.number}.{self.secret}"
