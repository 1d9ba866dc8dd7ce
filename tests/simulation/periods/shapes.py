"""The jobs of each scenario: when they are due, and which periods belong together.

This is what their owner expects, and uses none of Tocsin's schedule or pairing rules.
"""

# ruff: noqa: RUF012  # the tables of a shape never change

from tests.simulation.periods.history import Work
from tests.simulation.periods.world import at, short, utc
from tests.support.stories.clock import DAY, HOUR, MINUTE

WAIT = 20 * MINUTE
GRACE = 2 * MINUTE
ONCE = {"delivery": "at_most_once"}


def _split(text):
    return tuple(text.split())


class Shape:
    """Daily jobs that follow the schedule of the first. An instance has its own edits."""

    parents: dict[str, tuple[str, ...]]
    """By job, parents first."""
    follows: dict[str, str] = {}
    standbys: dict[str, str] = {}
    created = at("01-12T12:00")
    openings: tuple[str, ...]
    """The failures after which CI tries each of ``remedies``."""
    remedies: tuple[str, ...]
    others: tuple[str, ...]
    """The further steps of deeper searches."""

    def __init__(self):
        self.edited = False

    @classmethod
    def steps(cls):
        openings = (step for opening in cls.openings for step in opening.split(","))
        return tuple(dict.fromkeys((*openings, *cls.remedies, *cls.others)))

    @classmethod
    def times(cls, number):
        """Return the times of a round at which something is due, with or without edits."""
        day = at("01-13T00:00") + number * DAY
        return [day + 30 * MINUTE, day + HOUR]

    def due(self, number):
        """Return each job's time in a round, under the present definitions."""
        return dict.fromkeys(self.parents, self.times(number)[not self.edited])

    def period(self, fire_time):
        return short(fire_time)

    def name_for(self, fire_time):
        """Return what a person passes to ``--for``."""
        return utc(fire_time).isoformat()

    def needs(self, work, _due):
        return [Work(parent, work.period) for parent in self.parents.get(work.job, ())]

    def does_work_of(self, _trigger, _due):
        """Each day's run comes before a person is awake to trigger it."""
        return False

    def descendants(self, job):
        children = [child for child, parents in self.parents.items() if job in parents]
        return {*children, *(later for child in children for later in self.descendants(child))}

    @property
    def roots(self):
        return [job for job, parents in self.parents.items() if not {*parents} & {*self.parents}]

    async def create(self, namespace):
        for job, parents in self.parents.items():
            fields = {"after": parents, "wait": WAIT} if parents else self._root()
            await namespace.add_job(job, **fields, **ONCE)

    def _root(self):
        return {"schedule": {"cron": "30 0 * * *" if self.edited else "0 1 * * *"}}

    def edit(self, _kind):
        """Change a definition, and return the request that does so."""
        self.edited = not self.edited
        return "PATCH", f"/jobs/{self.roots[0]}", self._root()


class Chain(Shape):
    parents = {"dump": (), "load": ("dump",), "purge": ("load",)}
    openings = _split("fail:dump break:dump,expire fail:load,expire slow:dump kill:load")
    remedies = _split(
        "for:dump for:load retry:load bulk incident backfill:load downstream:dump repair:purge"
        " bulk-uncertain downstream-uncertain:dump"
    )
    others = _split(
        "period heal outage abort:dump pause:dump pause:load resume skip:dump skip:load cancel:dump"
        " cancel:load trigger:dump trigger:load retry:dump backfill:dump all:dump"
        " all-downstream:dump repair:dump edit:time retry-oldest:dump incident-uncertain"
    )


class Diamond(Shape):
    parents = {"root": (), "left": ("root",), "right": ("root",), "join": ("left", "right")}
    openings = _split("fail:root,expire fail:right break:right,expire slow:right")
    remedies = _split("for:join retry:right bulk incident downstream:root downstream:left")
    others = _split(
        "period heal outage kill:right pause:right resume skip:left cancel:right trigger:right"
        " for:root for:left backfill:join all-downstream:left repair:left repair:join edit:time"
        " incident-uncertain downstream-uncertain:root"
    )


class TwoSchedules(Shape):
    """An hourly parent, with a daily child and one that runs every other hour."""

    parents = {"sync": (), "payroll": ("sync",), "report": ("sync",)}
    created = at("01-13T05:20")
    openings = _split("fail:sync break:sync,expire outage skip:sync,period pause:sync,period")
    remedies = _split("trigger:sync for:payroll bulk incident downstream:sync edit:time")
    others = _split(
        "heal fail:payroll kill:sync pause:payroll resume skip:payroll cancel:payroll"
        " for:sync retry:sync retry:report backfill:sync backfill:payroll all-downstream:sync"
        " repair:payroll retry-oldest:sync bulk-uncertain"
    )

    @classmethod
    def times(cls, number):
        hour = at("01-13T06:00") + number * HOUR
        return [hour, hour + 5 * MINUTE, hour + 15 * MINUTE]

    def due(self, number):
        times, every = self.times(number), {"payroll": 24, "report": 2}
        children = {job: times[2] for job, hours in every.items() if number % hours == 0}
        return {"sync": times[self.edited], **children}

    def needs(self, work, due):
        if work.job == "sync":
            return []
        hour = work.period[:8]
        scheduled = (entry.work for entry in due if not entry.triggered)
        return [need for need in scheduled if need.job == "sync" and need.period[:8] == hour][:1]

    async def create(self, namespace):
        await namespace.add_job("sync", **self._root(), **ONCE)
        await namespace.add_job("payroll", "15 6 * * *", after=["sync"], **ONCE)
        await namespace.add_job("report", "15 */2 * * *", after=["sync"], wait=WAIT)

    def _root(self):
        return {"schedule": {"cron": "5 * * * *" if self.edited else "0 * * * *"}}


class Payday(Shape):
    """Payroll on the 25th, which a calendar moves to the 24th. Its period is the month."""

    parents = {"payroll": (), "payslips": ("payroll",), "ledger": ("payroll",)}
    openings = _split(
        "fail:payroll edit:calendar,period period,edit:calendar period,edit:day"
        " period,edit:day,edit:time"
    )
    remedies = _split(
        "period edit:calendar edit:day edit:time for:payroll for:payslips bulk downstream:payroll"
    )
    others = _split(
        "break:payroll fail:payslips heal expire outage kill:payroll pause:payroll resume"
        " skip:payroll trigger:payroll retry:payroll incident backfill:payroll repair:ledger"
        " downstream-uncertain:payroll"
    )

    def __init__(self):
        super().__init__()
        self.calendar = "bank"
        self.closed = {"bank": True, "office": False}

    @classmethod
    def times(cls, number):
        """The rounds are the 24th and the 25th of each month."""
        day = at(f"{number // 2 + 1:02}-{24 + number % 2}T00:00")
        return [day + hour * HOUR for hour in (7, 8, 9)[: 2 + number % 2]]

    def due(self, number):
        moved = self.closed[self.calendar]
        payday = self.times(number // 2 * 2 + (not moved))[self.edited]
        return {"payroll": payday, "payslips": payday, "ledger": self.times(number | 1)[2]}

    def period(self, fire_time):
        is_scheduled = fire_time % HOUR == 0
        return utc(fire_time).strftime("%B") if is_scheduled else short(fire_time)

    def name_for(self, fire_time):
        return utc(fire_time).strftime("%Y-%m-25")

    def does_work_of(self, trigger, due):
        return utc(trigger.at).month == utc(due.at).month

    async def create(self, namespace):
        for calendar in self.closed:
            await namespace.require(*self._calendar(calendar))
        await namespace.add_job("payroll", **self._root(), **ONCE)
        await namespace.add_job("payslips", after=["payroll"], wait=WAIT)
        await namespace.add_job("ledger", "0 9 25 * *", after=["payroll"])

    def _calendar(self, name):
        closed = [f"2027-{month:02}-25" for month in range(1, 13) if self.closed[name]]
        return "PUT", f"/calendars/{name}", {"weekend": [], "closed": closed, "until": "2029-12-31"}

    def _root(self):
        cron = f"0 {7 + self.edited} 25 * *"
        return {"schedule": {"cron": cron, "calendar": self.calendar, "when_closed": "previous"}}

    def edit(self, kind):
        if kind == "day":
            self.closed[self.calendar] = not self.closed[self.calendar]
            return self._calendar(self.calendar)
        if kind == "calendar":
            self.calendar = "office" if self.calendar == "bank" else "bank"
            return "PATCH", "/jobs/payroll", self._root()
        return super().edit(kind)


class Standby(Shape):
    """``backup`` stands in for the program that reports to the monitor ``nightly``."""

    parents = {"backup": (), "verify": ("backup",), "ship": ("nightly",)}
    standbys = {"backup": "nightly"}
    openings = _split("report:succeeded report:failed period fail:backup break:backup,expire")
    remedies = _split("expire for:backup for:ship bulk incident downstream:backup backfill:verify")
    others = _split(
        "heal outage fail:ship kill:backup pause:backup resume skip:backup cancel:ship"
        " trigger:backup retry:backup retry:verify backfill:backup all-downstream:backup"
        " repair:ship incident-uncertain"
    )

    @classmethod
    def times(cls, number):
        night = super().times(number)[1]
        return [night, night + GRACE]

    def due(self, number):
        return dict.fromkeys(self.parents, self.times(number)[0])

    async def create(self, namespace):
        await namespace.post("/monitors", {"name": "nightly", "grace": GRACE, **self._root()})
        await namespace.add_job("backup", after=[{"monitor": "nightly", "on": "missed"}], **ONCE)
        await namespace.add_job("verify", after=["backup"], wait=WAIT)
        await namespace.add_job("ship", after=[{"monitor": "nightly"}], wait=WAIT)


class Unscheduled(Shape):
    """A diamond whose root is triggered in each round."""

    parents = Diamond.parents
    follows = {"left": "root", "right": "root", "join": "left"}
    openings = _split("fail:root fail:right break:right,expire period,slow:right pause:left,period")
    remedies = _split("burst:root for:root retry:right bulk incident repair:join")
    others = _split(
        "heal outage fail:left kill:right resume cancel:right cancel:join trigger:root trigger:join"
        " for:join retry:root retry:join repair:root bulk-uncertain"
    )

    @classmethod
    def times(cls, number):
        return super().times(number)[1:]

    def due(self, _number):
        return {}

    def _root(self):
        return {}


class Windows(Shape):
    """A call of ``sync`` or ``export`` does the work of all periods after its ``{{ since }}``."""

    parents = {"sync": (), "report": ("sync",), "export": ("sync",)}
    openings = _split("fail:sync,kill:sync fail:export,kill:export")
    remedies = _split(
        "period for:sync retry:sync bulk backfill:export downstream:sync bulk-uncertain"
        " downstream-uncertain:sync"
    )
    others = _split(
        "break:sync heal expire outage slow:sync abort:sync pause:sync resume skip:sync"
        " cancel:export trigger:sync for:export retry:export retry-oldest:sync incident"
        " incident-uncertain backfill:sync all:sync repair:sync edit:time trigger:export"
        " pause:export"
    )

    delivery = ONCE

    async def create(self, namespace):
        window = {"query": "?since={{ since }}", **self.delivery}
        await namespace.add_job("sync", **self._root(), **window)
        await namespace.add_job("report", after=["sync"], wait=WAIT, **self.delivery)
        await namespace.add_job("export", after=["sync"], wait=WAIT, **window)


class DefaultWindows(Windows):
    """The same with the default delivery. That repeats a lost call, so no node dies in one."""

    openings = _split("slow:sync fail:sync,slow:sync")
    remedies = _split("trigger:sync for:sync retry:sync bulk downstream:sync")
    others = _split(
        "period break:sync heal expire outage fail:export slow:export pause:sync resume skip:sync"
        " for:export incident backfill:sync all:sync repair:sync edit:time trigger:export"
    )
    delivery = {}


class ChildWindows(DefaultWindows):
    """Only the child has windows, so a later one passes the periods that its parent has left."""

    parents = {"sync": (), "export": ("sync",)}
    openings = _split(
        "period,fail:sync,expire,period period,edit:time,fail:sync,expire,period"
        " edit:time,period,fail:sync,expire,period period,trigger:export,fail:sync,expire,period"
        " period,pause:export,period,resume,fail:sync,period"
    )
    remedies = _split("edit:time for:export retry:export bulk incident downstream:sync")
    others = _split(
        "break:sync heal outage fail:export slow:export skip:export for:sync backfill:export"
        " all:export repair:export"
    )

    async def create(self, namespace):
        await namespace.add_job("sync", **self._root())
        await namespace.add_job("export", after=["sync"], wait=WAIT, query="?since={{ since }}")


SHAPES = {
    "chain": Chain,
    "diamond": Diamond,
    "schedules": TwoSchedules,
    "payday": Payday,
    "standby": Standby,
    "unscheduled": Unscheduled,
    "windows": Windows,
    "default-windows": DefaultWindows,
    "child-windows": ChildWindows,
}
