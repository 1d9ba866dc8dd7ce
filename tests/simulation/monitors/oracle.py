"""What three rules conclude from a program's runs and its monitor's schedules.

1. A deadline follows from the schedule and from when the last run happened.
2. A run is never discarded because of its monitor's definition.
3. A run counts once for each due time, however many reports or attempts it has.
"""

from dataclasses import dataclass
from itertools import pairwise
from math import inf

EARLY = 60
GRACE = 120
BACKLOG = 60
"""How long a client has to deliver the runs that follow an old one."""
DAY = 86_400


@dataclass(frozen=True)
class Schedule:
    period: float = inf
    offset: int | None = None
    """The fixed times are ``offset`` past each multiple of the period; ``None``: an interval."""
    jitter: int = 0

    def first_from(self, time):
        return time if self.offset is None else time + (self.offset - time) % self.period

    def after(self, time, *, is_run):
        if self.offset is None:
            return time + self.period
        return self.first_from(time + (EARLY if is_run else 0) + 1)


class Oracle:
    def __init__(self, now, schedule, failures, misses):
        self._most_failures, self._most_misses = failures, misses
        self._schedules = [(-inf, schedule)]
        """Each schedule, with the time at which it came into force."""
        self._is_new = True
        self._counted_until = {}
        self.uncertain_until = -inf
        self._begin(now)

    @property
    def schedule(self):
        return self._schedules[-1][1]

    def _begin(self, now):
        self._last, self._has_run = now, False
        self._failures = self._earlier_misses = 0
        self._has_failed = False

    def resumed(self, now):
        self._begin(now)
        self._is_new = False

    def edited(self, now, schedule):
        if schedule != self.schedule:
            if self.schedule.period == inf and self._is_new:
                self._last = now
            self._schedules.append((now, schedule))

    def ran(self, now, happened, run, *, succeeded):
        if self._has_run and happened < self._last:
            return
        if now - happened > BACKLOG:
            self.uncertain_until = now + BACKLOG
            was_alerting, misses = False, 0
        else:
            was_alerting, misses = self.is_alerting(now), self._count_misses(now)
        self._earlier_misses += 0 if self._is_new else misses
        self._last, self._has_run, self._is_new = happened, True, False
        if succeeded:
            self._failures, self._earlier_misses, self._has_failed = 0, 0, False
            self._counted_until.pop(run, None)
            return
        if happened >= self._counted_until.get(run, -inf):
            self._failures += 1
            following = self.schedule.after(happened, is_run=True) - EARLY
            self._counted_until[run] = happened + DAY if following == inf else following
        self._failures = max(self._failures, 1)
        self._has_failed = was_alerting or self._failures >= self._most_failures

    def due(self, now):
        """The first run that is outstanding. A schedule expects none before it came into force."""
        overdue = inf
        for (since, schedule), (until, _) in pairwise([*self._schedules, (now, None)]):
            due = schedule.after(self._last, is_run=self._has_run)
            due = max(due, schedule.first_from(min(since, overdue))) if since > -inf else due
            if due <= until:
                overdue = min(overdue, due)
        return due

    def _count_misses(self, now):
        late = now - self.due(now) - GRACE - self.schedule.jitter
        return 0 if late < 0 else late // self.schedule.period + 1

    def is_alerting(self, now):
        misses = self._count_misses(now)
        enough = self._is_new or self._earlier_misses + misses >= self._most_misses
        return self._has_failed or (misses > 0 and enough)
