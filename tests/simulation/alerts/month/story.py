"""What happens in the month. The seed decides times and durations."""

import json
from datetime import datetime, timedelta
from functools import cache
from urllib.parse import urlsplit

from croniter import croniter

from tests.simulation.alerts.month.application import Application
from tests.simulation.alerts.month.check_ins import TASKS, NodeApplication
from tests.simulation.alerts.month.company import CRONTAB, LAPTOP, SCHEDULED, list_job_commands
from tests.simulation.alerts.month.curl import OLD_LINE, read_manual_line
from tests.simulation.alerts.month.record import ZONE, Failure
from tests.simulation.alerts.month.world import World
from tests.support.stories.clock import HOUR, MINUTE

FIRST_DAY = datetime(2027, 3, 8, tzinfo=ZONE)
WORKING_DAYS = [day for day in range(30) if day % 7 < 5]

IMPORT_GRACE = 6 * MINUTE
"""A tenth of the hour between two runs."""

ADDRESSES = {
    host: f"10.0.1.{number}"
    for number, host in enumerate(sorted({line.host for line in CRONTAB} | {"web2"}), 1)
}


def at(day, hour, minute=0):
    """Return a local time. Day 0 is a Monday, and day 20 the first one with summer time."""
    return (FIRST_DAY + timedelta(days=day, hours=hour, minutes=minute)).timestamp()


START, END = at(0, 0, 5), at(30, 0, 5)


def list_cron_times(expression):
    """As in cron, a time that the change to summer time skips runs right after the change."""
    times, moments = [], croniter(expression, FIRST_DAY.replace(tzinfo=None))
    while (moment := moments.get_next(datetime).replace(tzinfo=ZONE)).timestamp() < END:
        is_skipped = at(20, 2) <= moment.timestamp() < at(20, 4) and moment.hour == 2
        times.append(at(20, 3) if is_skipped else moment.timestamp())
    return times


class Month:
    def __init__(self, seed):
        self.world = world = World(seed, START)
        self.record, self.tocsin = world.record, world.clients.tocsin
        self.application = Application(world)
        self.curl_lines = {"curl": read_manual_line(), "old curl": OLD_LINE}
        self.ping_paths = {}
        rng = world.rng("failures")
        backup_day, import_day = rng.randint(7, 10), rng.choice([15, 16, 17])
        self.full_disk = at(backup_day, 0), at(backup_day + 4, 0)
        self.import_stop = (
            at(import_day, rng.randint(9, 15)),
            at(import_day + 1, rng.randint(9, 16)),
        )
        self.payment_day = rng.choice([23, 25, 28])
        self.switch_at = at(22, 12, rng.uniform(5, 55))
        self.renamed_at = at(rng.randint(10, 18), 12)
        self.failures = {}

    async def live(self):
        world = self.world
        await self._set_up()
        for line in CRONTAB:
            world.spawn(self._run_cron(line))
        node = NodeApplication(world, self.application)
        for name, (cron, _) in TASKS.items():
            world.spawn(node.run_task(name, [due for due in list_cron_times(cron) if due > START]))
        stories = self._deploy, self._reboot, self._use_laptop, self._edit_jobs, self._fail_payment
        for story in stories:
            world.spawn(story())
        await world.until(END)

    async def _set_up(self):
        jobs = list_job_commands()
        self.record.names = {*jobs, *(line.name for line in CRONTAB), LAPTOP, *SCHEDULED, *TASKS}
        self.record.unreliable = {LAPTOP, "devbox-pull", "fx-rates"}
        for command in jobs.values():
            await self.tocsin(command)
        for line in CRONTAB:
            if line.client != "exec":
                command = f"monitors create {line.name} {self._format_schedule(line)} --json"
                monitor = json.loads(await self.tocsin(command))
                self.ping_paths[line.name] = urlsplit(monitor["ping_url"]).path
        nights = {"cron": "0 19 * * *", "timezone": ZONE.key}
        silence = {"when": {"names": ["office-sync"]}, "recurring": nights, "duration": "13h"}
        await self.world.put("/silences/quiet-hours", silence)
        self.world.note("Quiet hours end", "office-sync")
        await self.application.start()

    @staticmethod
    def _format_schedule(line):
        return f"--cron '{line.cron}' --timezone {ZONE.key}"

    async def _run_cron(self, line):
        world, rng = self.world, self.world.rng(line.name)
        for due_at in list_cron_times(line.cron):
            hosts = self._list_hosts(line, due_at)
            if line.name == "order-import" and self.import_stop[0] < due_at < self.import_stop[1]:
                await world.until(due_at)
                self._fail("Import stops", line.name, due_at, due_at + IMPORT_GRACE)
            elif hosts:
                await world.until(due_at + rng.uniform(0.2, 2))
                for host in hosts:
                    seconds = line.seconds * rng.uniform(0.8, 1.2)
                    world.spawn(self._run_line(line, host, due_at, seconds, rng.random()))

    def _list_hosts(self, line, due_at):
        """Return the hosts that run a line at this time."""
        moment = datetime.fromtimestamp(due_at, ZONE)
        if line.host == "web1" and due_at > self.switch_at:
            return ["web1", "web2"] if due_at < self.switch_at + 2 * HOUR else ["web2"]
        if line.host == "tools1" and line.client == "exec" and due_at > self.renamed_at:
            return ["tools-berlin"]
        is_off = {"devbox": moment.weekday() > 4, "office": not 8 <= moment.hour < 19}
        return [] if is_off.get(line.host) else [line.host]

    def _fail(self, cause, name, began_at, certain_at):
        if name not in self.failures:
            self.failures[name] = Failure(cause, name, began_at, certain_at)
            self.record.failures.append(self.failures[name])

    async def _run_line(self, line, host, due_at, seconds, luck):
        world, name, status, output = self.world, line.name, 0, ""
        if name == "db-backup" and self.full_disk[0] < due_at < self.full_disk[1]:
            status, output = 1, "pg_dump: could not write to output file: No space left on device"
            self._fail("Backup fails four nights", name, world.time, world.time + seconds)
        elif name in self.failures:
            failure = self.failures[name]
            failure.ended_at = min(failure.ended_at, world.time + seconds)
        elif name == "fx-rates" and luck < 0.03:
            status = 22
        elif name == "warehouse-load" and due_at == at(24, 1):
            seconds = 11 * line.seconds * (0.95 + luck / 10)
            world.note("Month end: a run takes 11 times as long", name)
        elif host == "web2" and due_at < self.switch_at + 2 * HOUR:
            world.note("Blue/green for two hours", name)
        elif host == "tools-berlin":
            world.note("A renamed host", name)
        if line.client == "exec":
            options = f"--monitor {name} {self._format_schedule(line)}"
            await world.clients.exec(options, host, seconds, status, output)
            return
        start, result = self.curl_lines[line.client]
        if start:
            await self._ping(start, name, "start", host)
        await world.sleep(seconds)
        await self._ping(result, name, status, host)

    async def _ping(self, curl, name, ending, host):
        if not await curl.get(self.world, f"{self.ping_paths[name]}/{ending}", ADDRESSES[host]):
            self.world.note("A reboot loses a curl ping", name)

    async def _use_laptop(self):
        world, rng = self.world, self.world.rng("laptop")
        for day in WORKING_DAYS:
            await world.until(at(day, 8, rng.uniform(15, 75)))
            await world.clients.exec(f"--monitor {LAPTOP} --every 1d", "laptop", rng.uniform(5, 9))

    async def _deploy(self):
        """Deploy 20 times. Six deploys fall on a job's time, and one removes a scheduled job."""
        world, rng = self.world, self.world.rng("deploys")
        hit_times = [
            at(8, 16, rng.randint(5, 50)),  # queue-drain and send-emails
            at(rng.choice([4, 11, 18]), 10, 5 * rng.randint(1, 9)),  # poll-carriers
            at(rng.choice([1, 7, 14, 21]), 10),  # warm-cache
            at(rng.choice([2, 9, 16]), 11),  # weekly-kpis
            at(rng.choice([10, 17, 24]), 14),  # sales-rollup
            at(11, 13, 30),  # remind-boris
        ]
        times = [hit_at - rng.uniform(1, 10) for hit_at in hit_times]
        while len(times) < 20:
            time = at(rng.choice(WORKING_DAYS), rng.uniform(9, 17.5))
            if all(abs(time - other) > 10 * MINUTE for other in times):
                times.append(time)
        removing = rng.randint(6, 14)
        for number, time in enumerate(sorted(times)):
            # After skipped time, the idle node calls up to 20 s late, and could miss the deploy.
            await world.until(time - MINUTE)
            world.stay_awake(MINUTE)
            await world.until(time)
            if number == removing:
                del self.application.scheduled["old-report"]
                world.note("A job is removed from the application", "old-report")
            await self.application.deploy(rng.uniform(16, 25), rng.choice(["refuses", "502"]))

    async def _reboot(self):
        """Reboot each Sunday, just as the frequent lines and one nightly or weekly line start."""
        world, rng = self.world, self.world.rng("reboots")
        for day, minute in zip([6, 13, 20, 27], rng.sample([0, 15, 30, 45], 4), strict=True):
            await world.until(at(day, 4, minute) - rng.uniform(1, 15))
            if day == 13:  # The jobs that run every minute lose several runs.
                world.note("A reboot skips runs", "queue-drain", "send-emails")
            await world.restart_node(190 if day == 13 else rng.uniform(70, 190))
        await world.until(at(29, 12, rng.uniform(0, 60)))
        await world.restart_node(40)  # An update.

    async def _edit_jobs(self):
        world, rng = self.world, self.world.rng("edits")
        first = rng.choice([1, 2])
        date = (FIRST_DAY + timedelta(days=first + 1)).date()
        for day, cause, command in [
            (first, "An owed pause", "pause ledger-export"),
            (first + 1, "An owed pause", "resume ledger-export"),
            (first + 2, "An owed pause", f"mark ledger-export skipped {date}"),
            (9, "A plain pause", "pause reindex-search"),
            (11, "A plain pause", "resume reindex-search"),
            (17, "A deleted job", "delete old-newsletter"),
        ]:
            await world.until(at(day, 8, rng.uniform(10, 50)))
            world.note(cause, command.split()[1])
            await self.tocsin(f"jobs {command}")

    async def _fail_payment(self):
        """The call times out, but bills. In the morning, somebody checks that and marks the day."""
        world, day = self.world, self.payment_day
        self.application.slow_payment_at = at(day, 0)
        await world.until(at(day, 11, world.rng("payment").uniform(0, 60)))
        await self.tocsin(f"jobs mark card-billing done {(FIRST_DAY + timedelta(days=day)).date()}")
        self.application.payment.ended_at = world.time


@cache
def live_month(seed):
    """Return the ``Record`` of a month. It is simulated once in each process."""
    month = Month(seed)
    month.world.run(month.live)
    return month.record
