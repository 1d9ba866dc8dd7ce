"""The kinds of job, and what is promised about each."""

from dataclasses import dataclass
from enum import Enum, auto

from tests.support.stories.clock import DAY, HOUR, MINUTE

NIGHT = 2 * HOUR
"""The time of day of the nightly jobs."""


class Listing(Enum):
    """Which of a job's undone times belong on the list of undone work."""

    EVERY = auto()
    LATEST = auto()
    NONE = auto()


@dataclass(frozen=True, kw_only=True)
class Job:
    name: str
    cron: str
    interval: int
    offset: int = 0
    placeholder: str | None = None
    listing: Listing
    parent: str | None = None

    @property
    def definition(self):
        query = f"?for={{{{ {self.placeholder} }}}}" if self.placeholder else ""
        url = f"https://app.example.com/{self.name}{query}"
        when = {"after": [self.parent]} if self.parent else {"schedule": {"cron": self.cron}}
        return when | {"target": {"url": url}}

    @property
    def is_poll(self):
        return self.listing is Listing.NONE

    def is_scheduled_at(self, time):
        return time % self.interval == self.offset

    def latest_time(self, now):
        return int(now - self.offset) // self.interval * self.interval + self.offset

    def next_time(self, now):
        return self.latest_time(now) + self.interval

    def times(self, start, end):
        """Return the scheduled times after ``start``, up to and including ``end``."""
        return range(self.next_time(start), int(end) + 1, self.interval)

    def does_same_work(self, time, other):
        """Whether a call for ``other`` does the work of ``time`` too, by what the call sends."""
        if self.listing is not Listing.EVERY:
            return True
        if self.placeholder == "fire_date" and self.interval == DAY:
            return time // DAY == other // DAY
        return time == other


_FIVE_MINUTES = {"cron": "*/5 * * * *", "interval": 5 * MINUTE}
_HOURLY = {"cron": "0 * * * *", "interval": HOUR}
_NIGHTLY = {"cron": "0 2 * * *", "interval": DAY, "offset": NIGHT}

FREQUENT = (
    Job(name="poll", **_FIVE_MINUTES, listing=Listing.NONE),
    Job(name="poll-date", **_FIVE_MINUTES, placeholder="fire_date", listing=Listing.NONE),
    Job(name="export", **_FIVE_MINUTES, placeholder="fire_time", listing=Listing.EVERY),
    Job(name="export-s", **_FIVE_MINUTES, placeholder="fire_time_s", listing=Listing.EVERY),
    Job(name="export-ms", **_FIVE_MINUTES, placeholder="fire_time_ms", listing=Listing.EVERY),
)
PLAIN = (
    Job(name="hourly", **_HOURLY, listing=Listing.LATEST),
    Job(name="nightly", **_NIGHTLY, listing=Listing.LATEST),
)
DATED = (
    Job(name="hourly-time", **_HOURLY, placeholder="fire_time", listing=Listing.EVERY),
    Job(name="hourly-date", **_HOURLY, placeholder="fire_date", listing=Listing.EVERY),
    Job(name="nightly-time", **_NIGHTLY, placeholder="fire_time", listing=Listing.EVERY),
    Job(name="nightly-date", **_NIGHTLY, placeholder="fire_date", listing=Listing.EVERY),
)
_AFTER_POLL = {**_FIVE_MINUTES, "parent": "poll"}
CHILDREN = (
    Job(name="child", **_AFTER_POLL, listing=Listing.NONE),
    Job(name="child-time", **_AFTER_POLL, placeholder="fire_time", listing=Listing.EVERY),
)
JOBS = {job.name: job for job in (*FREQUENT, *PLAIN, *DATED, *CHILDREN)}
