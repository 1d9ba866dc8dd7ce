"""The subjects of a seed, and what will go wrong with them."""

from dataclasses import dataclass, replace

from tests.simulation.alerts.stretches.record import HOST, PAGER, Result, Rule, Subject
from tests.support.stories.clock import DAY, HOUR, MINUTE

QUARTER = 15 * MINUTE
FREQUENT = (QUARTER, 2 * QUARTER, 2 * QUARTER, HOUR, HOUR)
HOSTS = ("shop", "shop", "shop", "crm")
CALM_END = 4 * HOUR
"""No fault begins and nobody acts this close to the end, so that each message has its time."""


@dataclass(kw_only=True)
class Fault:
    scope: str
    """The name of a subject or a host."""
    start: float
    end: float
    status: int = 500
    result: Result = Result.FAILED
    """What becomes of a monitor's run."""


class Scenario:
    def __init__(self, rng):
        self._rng = rng
        self.end = rng.choice([12, 12, 14, 16, 18, 30]) * HOUR
        self.last_trouble = self.end - CALM_END
        self.subjects = {}
        self.faults = []
        self.repairs = []
        """When somebody mends and retries a subject, with its name."""
        self.acknowledgements = []
        """When somebody acknowledges a subject's incident, with its name."""
        self.responses = []
        """When somebody responds to an incident, besides those who do so by chance."""
        self.pager = (PAGER,) if rng.random() < 0.7 else ()
        self._share_of_ops = rng.choice([0, 0.3, 0.5])
        self.teams = {
            "team": {"channels": ("team", *self.pager), "rule": self._pick_rule("team")},
            "ops": {
                "channels": ("ops", *rng.choice([(), self.pager])),
                "rule": self._pick_rule("ops"),
            },
        }
        self.host_outage = (0, 0)

        size = rng.randint(4, 8)
        stories = [self._add_frequent_chain, self._add_nightly_chain, self._add_night_shift]
        first = rng.choice([self._add_frequent_chain, *stories])
        first()
        if len(self.subjects) <= 3 and rng.random() < 0.5:
            rng.choice([story for story in stories if story != first])()
        while len(self.subjects) < size:
            rng.choice([self._add_job, self._add_job, self._add_monitor])()
        for _ in range(rng.randint(1, 2)):
            self._add_outage()
        for subject in self.subjects.values():
            if subject.every < DAY:
                for _ in range(
                    rng.randint(1, 4) if subject.kind == "monitor" else rng.randint(0, 2)
                ):
                    self._break(subject, self._pick_time(), runs=rng.choice([1, 1, 1, 2, 5]))
        if rng.random() < 0.4:
            self._add_calls()
        if rng.random() < 0.4:
            self._add_slow_monitor()
        if rng.random() < 0.3:
            self._add_scripts()

    def is_host_down(self, at):
        return self.host_outage[0] <= at < self.host_outage[1]

    def find_fault(self, subject, at):
        for fault in self.faults:
            if fault.scope in (subject.name, subject.host) and fault.start <= at < fault.end:
                return fault
        return None

    def mend(self, subject, at):
        while fault := self.find_fault(subject, at):
            fault.end = at

    def _pick_time(self, before=DAY):
        return self._rng.randrange(HOUR + 3 * QUARTER, min(before, self.last_trouble), QUARTER)

    def _pick_rule(self, team):
        rng = self._rng
        after = rng.choice([None, 30 * MINUTE, HOUR])
        return Rule(
            escalate_after=after,
            escalate_to=after and f"{team}-lead",
            remind=rng.choice([None, None, HOUR, 3 * HOUR]),
            severity=rng.choice([None, None, "critical", "warning"]),
        )

    def _add(self, role, kind="job", **fields):
        email = "ops" if self._rng.random() < self._share_of_ops else "team"
        defaults = self.teams[email] | {"host": self._rng.choice(HOSTS)}
        subject = Subject(name=f"{role}-{len(self.subjects) + 1}", kind=kind, **defaults | fields)
        self.subjects[subject.name] = subject
        return subject

    def _frequent(self):
        # Long worlds have few runs an hour, to keep the cost of a seed even.
        every = HOUR if self.end > DAY else self._rng.choice(FREQUENT)
        return {"every": every, "first": every if self.end > DAY else self._pick_offset(every)}

    def _pick_offset(self, every):
        return self._rng.randrange(QUARTER, every + 1, QUARTER)

    def _nightly(self):
        return {"every": DAY, "first": self._pick_time(before=6 * HOUR)}

    def _break(self, subject, at, *, runs):
        """Spoil some runs in a row, beginning with the last one that is due by a time."""
        start = at - (at - subject.first) % subject.every
        results = [Result.FAILED, Result.MISSED, Result.LOST, Result.LOST]
        fault = Fault(
            scope=subject.name,
            start=start,
            end=start + runs * subject.every - MINUTE,
            status=self._rng.choice([500, 500, 404]),
            result=self._rng.choice(results),
        )
        self.faults.append(fault)

    def _add_job(self):
        rng = self._rng
        schedule = self._nightly() if rng.random() < 0.4 else self._frequent()
        declared = rng.choice([{}, {}, {"is_latest": True}, {"is_latest": True}])
        self._add(
            "job", **schedule, **({"never_repeats": True} if rng.random() < 0.15 else declared)
        )

    def _add_monitor(self):
        if self._rng.random() < 0.8:
            self._add("monitor", "monitor", host="", **self._frequent())
            return
        monitor = self._add("monitor", "monitor", host="", **self._nightly())
        result = self._rng.choice([Result.FAILED, Result.MISSED])
        self.faults.append(Fault(scope=monitor.name, start=HOUR, end=DAY, result=result))

    def _add_slow_monitor(self):
        """Add a nightly program that runs too long, and then fails."""
        fields = self._nightly() | {"host": "", "takes": 40 * MINUTE}
        monitor = self._add("payout", "monitor", **fields)
        self.faults.append(Fault(scope=monitor.name, start=HOUR, end=DAY))
        if self._rng.random() < 0.5:
            self.acknowledgements.append((monitor.first + 22 * MINUTE, monitor.name))

    def _add_scripts(self):
        """Add nightly scripts on a host that goes down before them, and may return in time."""
        rng = self._rng
        first = self._nightly()["first"]
        start = first - rng.choice([5, 20, 50]) * MINUTE
        self.host_outage = start, first + rng.choice([20, 50, 200]) * MINUTE
        for number in range(rng.randint(1, 3)):
            at = first + number * QUARTER
            script = self._add("script", "script", host=HOST, every=DAY, first=at)
            if rng.random() < 0.5:
                self.faults.append(Fault(scope=script.name, start=HOUR, end=DAY))

    def _add_frequent_chain(self):
        """Add a frequent parent that fails just when its nightly descendant needs it."""
        rng = self._rng
        schedule = self._frequent()
        parent = root = self._add("sync", is_latest=rng.random() < 0.75, **schedule)
        if rng.random() < 0.7:
            parent = self._add("index", parent=root.name, is_latest=rng.random() < 0.9, **schedule)
        child = self._add("export", parent=parent.name, **self._nightly())
        self._break(root, child.first, runs=rng.choice([1, 1, 1, 1, 2, 3, 8]))

    def _add_nightly_chain(self):
        """Add a nightly parent that fails, and children that may fail after its repair."""
        rng = self._rng
        parent = root = self._add("extract", **self._nightly())
        self._break(root, root.first, runs=1)
        for role in ("load", "report")[: rng.randint(1, 2)]:
            first = parent.first + rng.choice([0, 2 * QUARTER, 2 * QUARTER])
            parent = self._add(role, parent=parent.name, every=DAY, first=first)
            if rng.random() < 0.6:
                self._break(parent, first, runs=1)
        if rng.random() < 0.8:
            self.repairs.append((parent.first + rng.choice([7, 22, 67]) * MINUTE, root.name))
        if rng.random() < 0.7:
            self.acknowledgements.append((root.first + 3 * MINUTE, root.name))

    def _add_night_shift(self):
        """Add nightly jobs that meet one outage in turn, so that the later ones join in a gap."""
        rng = self._rng
        start, apart = self._nightly()["first"], rng.choice([5, 5, 15]) * MINUTE
        for number in range(5):
            fields = {"first": start + number * apart, "never_repeats": rng.random() < 0.1}
            self._add("batch", host="shop", every=DAY, **fields)
        end = start + 4 * apart + rng.choice([2, 20, 50]) * MINUTE
        self.faults.append(Fault(scope="shop", start=start, end=end))
        if rng.random() < 0.6:
            self.responses.append(start + 4 * apart + 2 * MINUTE)

    def _add_outage(self):
        """Take a host down, preferably over a nightly run, whose incident then stays open."""
        rng = self._rng
        nights = [job.first for job in self.subjects.values() if job.every == DAY and job.host]
        start = rng.choice([*nights[:1], self._pick_time(), self._pick_time()]) - rng.choice(
            [0, 0, QUARTER]
        )
        host, status = rng.choice(HOSTS), rng.choice([500, 503])
        for _ in range(rng.randint(1, 3)):
            end = start + rng.choice([5, 5, 20, 50, 110, 200]) * MINUTE
            if HOUR < start < self.last_trouble:
                self.faults.append(Fault(scope=host, start=start, end=end, status=status))
            start = end + rng.choice([25, 40, 70]) * MINUTE

    def _add_calls(self):
        """Add up to twenty one-off calls to one host, of which the early ones succeed."""
        rng = self._rng
        model = self._add("call", "call", host="mail", first=QUARTER, is_latest=True)
        times = [QUARTER + 2 * number for number in range(1, rng.choice([3, 11, 11]))]
        late = sorted({self._pick_time() for _ in range(rng.randint(2, 6))})
        for at in times + late:
            name = f"call-{len(self.subjects) + 1}"
            is_latest = at in times or rng.random() < 0.7
            self.subjects[name] = replace(model, name=name, first=at, is_latest=is_latest)
            if at in late and rng.random() < 0.8:
                self.faults.append(Fault(scope=name, start=at, end=at + HOUR))
