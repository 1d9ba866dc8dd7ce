"""What people received in the month, and what really happened. Times are seconds since 1970."""

from dataclasses import dataclass, field
from datetime import datetime
from math import inf
from zoneinfo import ZoneInfo

ZONE = ZoneInfo("Europe/Berlin")


def format_time(at):
    return f"{datetime.fromtimestamp(at, ZONE):%a %d %b %H:%M:%S}"


@dataclass(frozen=True)
class Email:
    at: float
    subject: str
    text: str

    def __str__(self):
        return f"=== {format_time(self.at)} {self.subject}\n{self.text}"


@dataclass(frozen=True)
class Event:
    """Something harmless that has touched a job or monitor, and may explain a message."""

    at: float
    cause: str
    name: str


@dataclass
class Failure:
    """A real failure, of which people must hear."""

    cause: str
    name: str
    began_at: float
    certain_at: float
    """When its retries or its grace had ended."""
    ended_at: float = inf


@dataclass
class Record:
    names: set[str] = field(default_factory=set)
    """Those of all jobs and monitors."""
    unreliable: set[str] = field(default_factory=set)
    """The names of the work about which any monitor would send messages."""
    events: list[Event] = field(default_factory=list)
    failures: list[Failure] = field(default_factory=list)
    emails: list[Email] = field(default_factory=list)
    webhooks: list[tuple[float, dict]] = field(default_factory=list)
    """The time and body of each request to a second channel, which shows the severities."""
