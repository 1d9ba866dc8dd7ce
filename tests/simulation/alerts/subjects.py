"""What jobs and monitored programs really did, and what the manual concludes from it.

A subject is *down* (an alert is required), *healthy* (an alert is forbidden), or in between, such
as during its grace or below a failure threshold.
"""

from math import inf

from tests.simulation.engine.overlap import overlap_policy
from tests.support.stories.clock import DAY, HOUR, MINUTE, from_rfc3339, now

RESCUE = 75
"""Seconds until the claims of a killed node run elsewhere: two leases and a heartbeat."""

OUTAGE_WAIT = 5 * MINUTE


class Subject:
    def __init__(self, namespace, definition, period):
        self.namespace = namespace
        self.definition = definition
        self.name = definition["name"]
        self.period = period
        """Seconds between runs; ``None`` without a recurring schedule."""
        self.behaviour = "succeed"
        self.active = True
        self.deleted = False
        self.healthy_since = -inf
        self._suspect_until = -inf
        self.reset()

    def __repr__(self):
        return self.name

    @property
    def url(self):
        return f"/api/v1/{self.kind}s/{self.name}"

    def reset(self):
        """Count from now: after a success, a resume or a manual close."""
        self.expected_since = now()
        self.failures = 0
        self.excused_until = -inf
        self.acknowledged_until = -inf
        self.notified = False

    def misbehaved(self, lasting=0):
        """Allow alerts until a run succeeds that starts more than ``lasting`` seconds from now."""
        self.healthy_since = inf
        self._suspect_until = max(self._suspect_until, now() + lasting)

    def succeeded(self, started):
        acknowledged_until = self.acknowledged_until
        self.reset()
        if started > self._suspect_until:
            self.healthy_since = min(self.healthy_since, now())
        else:
            self.acknowledged_until = acknowledged_until

    def failed(self, started):
        self.misbehaved()
        self.failures += started >= self.expected_since

    def due(self, count, since):
        """The latest time at which the ``count``-th run after ``since`` is due."""
        if "cron" in self.definition["schedule"]:
            return (since // self.period + count) * self.period
        return since + count * self.period

    def rescheduled(self, schedule, period):
        """Due times count from now. Failures remain."""
        self.definition["schedule"], self.period = schedule, period
        self.expected_since = now()

    def threshold(self, rule):
        return max(rule.get("failures", 1), self.definition.get("failures", 1))

    def has_failed(self, rule):
        return self.failures >= self.threshold(rule) and "failed" in rule.get("on", ["failed"])

    def is_quiet(self, _rule, is_silenced):
        """Whether a silence, or the wait after one, holds back its alert. Called regularly."""
        return is_silenced

    def is_down(self, rule):
        if not self.active:
            return False
        if self.has_failed(rule):
            return True
        deadline = self.deadline(self.threshold(rule))
        return "on" not in rule and now() > max(deadline, self.excused_until)


class Job(Subject):
    kind = "job"
    behaviours = ("fail", "fail", "reject", "hang", "slow", "flaky")

    @property
    def longest_attempt(self):
        return self.definition["target"]["timeout"]

    @property
    def longest_execution(self):
        retry = self.definition["retry"]
        attempts = retry["max_attempts"]
        waits = sum(retry["initial"] * 2**number * 1.1 for number in range(attempts - 1))
        return attempts * self.longest_attempt + waits

    def deadline(self, threshold):
        if self.period is None:
            at = from_rfc3339(self.definition["schedule"]["at"])
            return at + self.longest_execution if at > self.expected_since else inf
        return self.due(threshold, self.expected_since) + self._allowance(threshold)

    def _allowance(self, threshold):
        match overlap_policy(self.definition):
            case "allow":
                return self.longest_execution
            case "replace" if self.period:
                return 2 * min(self.longest_execution, self.period) + MINUTE
            case _:
                return threshold * self.longest_execution + MINUTE

    def is_down(self, rule):
        if self.period is None:
            at = from_rfc3339(self.definition["schedule"]["at"])
            if self.notified and now() > at + DAY:
                return False
        return super().is_down(rule)

    def threshold(self, rule):
        return super().threshold(rule) if self.period else 1  # It cannot fail twice.

    def losing_node(self):
        """Fire times may be missed, and calls lost or repeated."""
        self.misbehaved(RESCUE)
        if not self.notified:
            self.failures = 0  # The last result may not be stored yet.

    def excuse(self, rule):
        """A node was away, and its calls have to be made again."""
        threshold = rule.get("failures", 1)
        wait = threshold * (self.period or 0) + self._allowance(threshold)
        self.excused_until = now() + RESCUE + max(wait, OUTAGE_WAIT)


class Monitor(Subject):
    kind = "monitor"
    behaviours = ("fail", "fail", "absent", "die", "die", "fail once", "die once")

    def __init__(self, namespace, definition, period):
        super().__init__(namespace, definition, period)
        self._succeeded_at = now()
        """The last success, or else the creation."""

    def reset(self):
        super().reset()
        self.starts = []
        self.may_have_missed = False
        self.stale_at = {}
        """By run."""
        self._running_since = inf
        self.dead_run_limit = inf
        """The limit of a single run that died. A later success lifts only a default limit."""
        self._quiet_until, self._has_waited = -inf, False

    def is_quiet(self, rule, is_silenced):
        """After one silence, missed runs wait for the next run, which may start and not end."""
        if is_silenced and self.period and not self._has_waited:
            self._quiet_until = now() + self.period + self.grace
        until = self._quiet_until
        if self._running_since <= until:
            until = max(until, self._running_since + self.longest_run)
        is_waiting = not (is_silenced or self.notified or self.has_failed(rule)) and now() < until
        self._has_waited |= is_waiting and self.is_down(rule)
        return is_silenced or is_waiting

    def started(self):
        self.starts.append(now())
        self._running_since = min(self._running_since, now())

    def seen(self, run, started, *, heartbeat):
        stale_at = now() + self.definition.get("stale_after", 10 * MINUTE if heartbeat else inf)
        if stale_at < started + self.longest_run:
            self.stale_at[run] = stale_at

    def died(self, run):
        if self.dead_run_limit < inf:
            self.dead_run_limit = min(self.dead_run_limit, self.stale_at.get(run, inf))

    def rescheduled(self, schedule, period):
        # An interval counts from the last run, but the program keeps to multiples of its period.
        next_run, due = now() + period - now() % period, max(now(), self._succeeded_at + period)
        if "every" in schedule and next_run + 3 > due + self.definition.get("grace", 60):
            self.misbehaved(period)
        super().rescheduled(schedule, period)
        self.starts = []
        if self._suspect_until > now():
            self.misbehaved(self.longest_run)  # Its default depends on the schedule.
        if self.may_have_missed:
            # The alert for a miss ends. A run that is still live excuses the new due times.
            if self._running_since < inf:
                self.excuse({})
            self._running_since, self.stale_at, self.notified = inf, {}, False
        elif self._running_since < inf:
            self.excused_until = max(self.excused_until, self._running_since + self.longest_run)

    def misbehaved(self, lasting=0):
        super().misbehaved(lasting)
        self.dead_run_limit = inf

    def succeeded(self, started):
        limit, self._succeeded_at = self.dead_run_limit, now()
        super().succeeded(started)
        has_own_limit = "longest_run" in self.definition or (
            "stale_after" in self.definition and self.definition["stale_after"] < self.longest_run
        )
        if has_own_limit and now() < limit - 5:
            self.dead_run_limit = limit

    def failed(self, started):
        super().failed(started)
        self._running_since = inf

    @property
    def grace(self):
        return self.definition.get("grace") or min(max((self.period or 0) / 10, MINUTE), HOUR)

    @property
    def longest_run(self):
        default = self.period + self.grace if self.period else DAY
        return self.definition.get("longest_run", default)

    def deadline(self, threshold):
        overrun = min(
            self._running_since + self.longest_run, self.dead_run_limit, *self.stale_at.values()
        )
        if self.period is None:
            return overrun
        # Below their thresholds, failures and misses can add up.
        runs = threshold + self.definition.get("misses", 1) - 1
        missed = self.due(runs, self.expected_since + self.period / 10) + self.grace
        missed += (threshold - 1) * self.grace
        in_time = [start for start in self.starts[:threshold] if start <= missed]
        if in_time:
            missed = max(missed, in_time[-1] + self.longest_run)
        return min(missed, overrun)

    def excuse(self, rule):
        """No node was running, so a report may have been lost."""
        runs = self.threshold(rule) + self.definition.get("misses", 1) - 1
        self.dead_run_limit = inf
        wait = max(OUTAGE_WAIT, runs * (self.period or 0) + self.grace)
        self.excused_until = now() + wait + self.longest_run
