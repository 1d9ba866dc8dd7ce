"""``{{ since }}``: the windows of a job's successful runs leave no instant out.

The oracle is a receiver that keeps the windows in the URLs that it is called with.
"""

import random
from datetime import datetime
from urllib.parse import parse_qs, urlsplit

import pytest

from tests.api.harness import EXECUTIONS
from tests.api.single_job import JOB, api
from tests.support import build
from tests.support.build import DAY, HOUR, MINUTE, NOW
from tests.support.scale import scaled
from tocsin.delivery.compose import RequestComposer
from tocsin.domain.claims.clock_rewind import plan_rewind
from tocsin.domain.executions.model import ErrorKind, State
from tocsin.domain.instant import format_instant
from tocsin.domain.periods.state import PeriodState, has_unknown_outcome

__all__ = ["api"]

URL = "https://example.com/?from={{ since }}&to={{ fire_time }}&who={{ param.who }}"
WINDOWED = {
    "schedule": {"cron": "0 * * * *"},
    "target": {"url": URL},
    "params": {"who": {"default": "all"}},
    "retry": {"max_attempts": 1},
    "overlap": "skip",
}


class Receiver:
    def __init__(self, api):
        self.api = api
        self.running = []
        self.windows = {}
        """By execution id."""
        self.processed = []

    async def start(self):
        store, now = self.api.store, self.api.clock.now
        for backfill in await store.list_due_backfills(now):
            await store.advance_backfill(backfill, now=now)
        for claim in await self.api.claim():
            composer, run = RequestComposer(None), claim.execution
            compiled = composer.compile(claim.job, claim.job.spec.target)
            query = parse_qs(urlsplit(composer.render(compiled, claim.job, run)[0]).query)
            window = tuple(
                round(datetime.fromisoformat(query[name][0]).timestamp() * 1_000)
                for name in ("from", "to")
            )
            assert window[0] <= window[1]
            assert self.windows.setdefault(run.id, window) == window, "an attempt moved it"
            self.running.append((claim, window, query["who"] == ["all"]))

    async def finish(self, index=0, *, ok=True):
        claim, window, is_whole = self.running.pop(index)
        await self.api.record((build.succeed if ok else build.fail)(claim, self.api.clock.now))
        if ok and is_whole:
            self.processed.append(window)
        return tuple((at - NOW) / HOUR for at in window)

    async def run_at(self, hours, *, ok=True):
        """Return the window of the run that is due then, in hours."""
        self.api.clock.now = NOW + round(hours * HOUR)
        await self.start()
        return await self.finish(ok=ok)

    async def lose(self, index):
        """End a call without a response."""
        claim, _, _ = self.running.pop(index)
        await self.api.record(build.fail(claim, self.api.clock.now, error_kind=ErrorKind.TIMEOUT))

    async def trigger(self, **options):
        self.api.clock.now += 1
        path = f"{JOB}/trigger?repeat=true"
        return (await self.api.ask("POST", path, status=202, json=options)).json()

    def gaps(self):
        reached, gaps = NOW, []
        for start, end in sorted(self.processed):
            if start > reached:
                gaps.append((reached, start))
            reached = max(reached, end)
        return gaps


async def test_a_window_begins_with_its_period_and_then_at_the_last_success(api):
    api.clock.now += 15 * MINUTE
    await api.create(name="job", **WINDOWED)
    receiver = Receiver(api)
    assert await receiver.run_at(1, ok=False) == (0, 1)
    assert await receiver.run_at(2) == (0, 2)
    assert await receiver.run_at(3) == (2, 3)
    await api.store.delete_history(before=NOW + DAY, limit=100)
    assert (await api.get(EXECUTIONS))["items"] == []
    assert await receiver.run_at(30.5) == (3, 30)
    assert (await api.get(EXECUTIONS, state="succeeded"))["items"][0]["since"] == format_instant(
        NOW + 3 * HOUR
    )


@pytest.mark.parametrize("schedule", [None, {"every": "1h"}])
async def test_without_an_earlier_scheduled_time_a_window_begins_at_the_creation(api, schedule):
    api.clock.now += 15 * MINUTE
    await api.create(name="job", **WINDOWED | {"schedule": schedule})
    receiver = Receiver(api)
    await receiver.trigger()
    assert (await receiver.run_at(0.5))[0] == 0.25


async def test_the_backfill_of_a_new_job_adjoins_its_first_window(api):
    api.clock.now += 15 * MINUTE
    await api.create(name="job", **WINDOWED)
    await api.ask("POST", f"{JOB}/backfills", status=202, json={"from": format_instant(NOW - HOUR)})
    receiver = Receiver(api)
    assert [await receiver.run_at(at) for at in (0.3, 0.4, 1)] == [(-2, -1), (-1, 0), (0, 1)]


async def test_a_backfill_with_other_values_processes_each_period_once(api):
    await api.create(name="job", **WINDOWED)
    receiver = Receiver(api)
    for hour in (1, 2):
        await receiver.run_at(hour, ok=False)
    body = {"from": format_instant(NOW + HOUR), "params": {"who": "one"}}
    await api.ask("POST", f"{JOB}/backfills", status=202, json=body)
    assert [await receiver.run_at(at) for at in (2.1, 2.2, 3)] == [(0, 1), (1, 2), (0, 3)]


async def test_an_existing_job_begins_at_its_last_scheduled_success(api):
    await api.create(name="job", **WINDOWED | {"target": {"log": "-"}})
    for hour, ok in ((1, True), (2, False)):
        api.clock.now = NOW + hour * HOUR
        await api.run(ok=ok)
    await api.ask("PATCH", JOB, json={"target": {"url": URL}})
    assert await Receiver(api).run_at(3) == (1, 3)


async def fail_twice(api):
    """Return the receiver, and the paths that retry the first and the second hour."""
    await api.create(name="job", **WINDOWED)
    receiver = Receiver(api)
    await receiver.run_at(1, ok=False)
    await receiver.run_at(2, ok=False)
    failed = reversed((await api.get(EXECUTIONS, state="failed"))["items"])
    return receiver, [f"{EXECUTIONS}/{run['id']}/retry" for run in failed]


@pytest.mark.parametrize("order", [1, -1], ids=["oldest first", "newest first"])
async def test_retrying_each_failed_run_processes_each_hour_once(api, order):
    receiver, retries = await fail_twice(api)
    for path in retries[::order]:
        api.clock.now += 1
        await api.ask("POST", path, status=202)
    for _ in retries:
        api.clock.now += MINUTE
        await receiver.start()
        while receiver.running:
            await receiver.finish()
    assert receiver.gaps() == []
    assert sum(end - start for start, end in receiver.processed) == 2 * HOUR


@pytest.mark.parametrize(("ok", "expected"), [(True, (3, 4)), (False, (2, 4))])
async def test_a_waiting_retry_runs_only_if_the_window_ahead_of_it_fails(api, ok, expected):
    receiver, (_, retry) = await fail_twice(api)
    api.clock.now = NOW + 3 * HOUR
    await receiver.start()
    await api.ask("POST", retry, status=202)
    api.clock.now += MINUTE
    await receiver.finish(ok=ok)
    await receiver.start()
    retried = [await receiver.finish() for _ in list(receiver.running)]
    assert retried == ([] if ok else [(0, 2)])
    assert await receiver.run_at(4) == expected


async def test_a_retry_of_done_work_keeps_its_window_and_a_past_period_gets_its_own(api):
    receiver, (_, retry) = await fail_twice(api)
    await receiver.run_at(3)
    await api.ask("POST", retry, status=202)
    assert await receiver.run_at(3.1) == (0, 2)
    await receiver.trigger(fire_time=format_instant(NOW + 2 * HOUR))
    assert await receiver.run_at(3.2) == (1, 2)
    assert await receiver.run_at(4) == (3, 4)


@pytest.mark.parametrize("options", [{"params": {"who": "one"}}, {"body": {"only": 1}}])
async def test_a_run_with_its_own_input_covers_nothing(api, options):
    await api.create(name="job", **WINDOWED)
    receiver = Receiver(api)
    api.clock.now += 30 * MINUTE
    await receiver.trigger(**options)
    await receiver.run_at(0.6)
    assert await receiver.run_at(1) == (0, 1)


async def test_time_that_a_wrong_clock_skipped_is_covered(api):
    await api.create(name="job", **WINDOWED)
    receiver = Receiver(api)
    await receiver.run_at(1)
    await receiver.run_at(1_000)
    now, after = NOW + 3 * HOUR + MINUTE, None
    while True:
        done = await api.store.rewind(
            now=now, decide=lambda *found: plan_rewind(*found, now=now), after=after
        )
        if (after := done.next) is None:
            break
    assert await receiver.run_at(4) == (1, 4)


async def make_trouble(receiver, rng, *, reruns):
    api = receiver.api
    match rng.randrange(12 if reruns else 8):
        case 0:
            api.clock.now += rng.randrange(3 * DAY)  # An outage.
        case 1:
            await api.ask("POST", f"{JOB}/{rng.choice(['pause', 'resume', 'resume'])}")
        case 2:
            await receiver.trigger(params={"who": rng.choice(["all", "one"])})
        case 3:
            await api.store.delete_history(before=api.clock.now - HOUR, limit=1_000)
        case 4:
            schedule = rng.choice([{"every": "40m"}, {"cron": "0 * * * *"}, None])
            await api.ask("PATCH", JOB, json={"schedule": schedule})
        case 5:
            await api.client.post(f"{JOB}/skip")
        case 8:
            await receiver.trigger(fire_time=format_instant(api.clock.now - rng.randrange(DAY)))
        case 9 | 10 if listed := (await api.get(EXECUTIONS, limit=8))["items"]:
            await api.client.post(f"{EXECUTIONS}/{rng.choice(listed)['id']}/retry")
        case 11:
            start = format_instant(api.clock.now - 3 * HOUR)
            await api.client.post(f"{JOB}/backfills", json={"from": start, "all": True})


@pytest.mark.common_sql(except_for=["postgres-2", "postgres-0"])
@pytest.mark.slow
@pytest.mark.parametrize(
    "seed", [0, 1, 2, *(pytest.param(n, marks=pytest.mark.exhaustive) for n in range(3, 16))]
)
async def test_no_instant_is_left_out(api, seed):
    rng = random.Random(seed)
    exact = seed % 3 == 0
    policies = {
        "overlap": rng.choice(["skip", "queue", *["allow", "allow", "replace"] * (not exact)]),
        "misfire": {"policy": rng.choice(["latest", "all", "skip"]), "max": 3},
        "retry": {"max_attempts": 2},
    }
    await api.create(name="job", **WINDOWED | policies)
    receiver = Receiver(api)
    for _ in range(60):
        api.clock.now += rng.choice([MINUTE, HOUR - api.clock.now % HOUR])
        await make_trouble(receiver, rng, reruns=not exact)
        await receiver.start()
        while receiver.running and rng.random() < 0.7:
            await receiver.finish(rng.randrange(len(receiver.running)), ok=rng.random() < 0.6)
            assert receiver.gaps() == []
    await api.ask("PATCH", JOB, json={"schedule": None, "overlap": "queue"})
    api.clock.now += MINUTE
    await receiver.trigger()
    last = api.clock.now
    api.clock.now += HOUR  # Past any backoff.
    # A claim that only supersedes a run starts none, although more follow.
    for _ in range(1 + len((await api.get(EXECUTIONS, state="pending", limit=1_000))["items"])):
        await receiver.start()
        while receiver.running:
            await receiver.finish()
    assert (receiver.gaps(), max(end for _, end in receiver.processed)) == ([], last)
    assert len(receiver.processed) >= 3
    if exact:
        assert sum(end - start for start, end in receiver.processed) == last - NOW


async def find_newest_covered(api, *, reruns):
    """Return the time of the newest period that is done or uncertain, by ``derive_period``.

    A rerun can reopen a period, or keep it in progress, so then any of its runs counts.
    """
    now = api.clock.now
    job = (await api.store.get_job("default", "job", now=now)).job

    def is_covered(period):
        if any(run.is_custom for run in period.runs):
            return False
        if reruns:
            return any(
                run.state is State.SUCCEEDED or has_unknown_outcome(job, run) for run in period.runs
            )
        return period.state in {PeriodState.DONE, PeriodState.UNCERTAIN}

    def read(reader):
        periods = reader.load_periods(job, reader.find_keys(job, 0, now, limit=1_000).keys)
        return max((key.time for key in periods if is_covered(periods[key])), default=NOW)

    return await api.store.read_periods(read, now=now)


@pytest.mark.common_sql
@pytest.mark.parametrize(
    "seed", [0, 1, *(pytest.param(n, marks=pytest.mark.exhaustive) for n in range(2, 16))]
)
async def test_a_window_begins_at_the_newest_period_that_has_been_done_or_uncertain(api, seed):
    """The stored start only remembers the states of periods, which retention deletes."""
    rng, reruns = random.Random(seed), seed % 2
    policies = {
        "overlap": rng.choice(["skip", "queue", "allow"]),
        "delivery": "at_least_once" if seed % 3 == 2 else "at_most_once",
    }
    await api.create(name="job", **WINDOWED | policies)
    receiver, newest, compared = Receiver(api), NOW, 0
    for _ in range(scaled(50)):
        api.clock.now += rng.choice([MINUTE, HOUR - api.clock.now % HOUR])
        await make_trouble(receiver, rng, reruns=reruns)
        known = len(receiver.running)
        await receiver.start()
        for claim, (start, end), _ in receiver.running[known:]:
            if claim.execution.original_fire_time is None:
                assert start == min(newest, end)
                compared += 1
        while receiver.running and rng.random() < 0.7:
            index, result = rng.randrange(len(receiver.running)), rng.randrange(4)
            await (receiver.finish(index, ok=result > 1) if result else receiver.lose(index))
            newest = max(newest, await find_newest_covered(api, reruns=reruns))
    assert compared >= 3
    assert newest > NOW


class Payments(Receiver):
    """An ``at_most_once`` job whose lost calls did nothing, which only its owner can find out."""

    def __init__(self, api):
        super().__init__(api)
        self.lost = []
        """The windows that no run may touch unless the owner asks for a repeat."""

    async def do(self, step):
        """Take a step ``action`` or ``action:result``. The result is that of its first call."""
        (action, _, result), api = step.partition(":"), self.api
        api.clock.now += MINUTE
        repeat = action.endswith("!")
        match action.removesuffix("!").split():
            case ["hour"]:
                api.clock.now += HOUR - api.clock.now % HOUR
            case ["miss"]:
                api.clock.now += 3 * HOUR
            case ["pause"]:
                await api.ask("POST", f"{JOB}/pause")
                api.clock.now += 2 * HOUR
                await api.ask("POST", f"{JOB}/resume")
            case ["trigger"]:
                await self.trigger()
            case ["for", hours]:
                await self.trigger(fire_time=format_instant(NOW + int(hours) * HOUR))
            case ["bulk"]:
                body = {"since": format_instant(NOW), "repeat_uncertain": repeat}
                await api.ask("POST", f"{EXECUTIONS}:retry", json=body)
            case ["backfill"]:
                body = {"from": format_instant(NOW + 1), "repeat_uncertain": repeat}
                assert (await api.client.post(f"{JOB}/backfills", json=body)).status_code != 500
            case ["repair"]:
                await api.client.post(f"{JOB}/repairs")
            case ["switch"]:
                await api.ask("PATCH", JOB, json={"delivery": "at_least_once"})
                self.lost.clear()
            case _:
                raise ValueError(step)
        await self.drain(result, repeat=repeat)

    async def drain(self, result="", *, repeat=False):
        idle = 0
        while idle < 2:
            self.api.clock.now += 1_000
            await self.start()
            idle = 0 if self.running else idle + 1
            while self.running:
                start, end = self.running[0][1]
                taken = [*self.processed, *(() if repeat else self.lost)]
                assert not [span for span in taken if max(span[0], start) < min(span[1], end)]
                if result == "lose":
                    self.lost.append((start, end))
                    await self.lose(0)
                else:
                    await self.finish(ok=result != "fail")
                result = ""

    async def follow_advice(self):
        """Repair, and run what it lists, until all time so far is done exactly once."""
        await self.do("hour")
        end = self.processed[-1][1]
        await self.do("repair")
        followed = []
        while remaining := (await self.api.ask("POST", f"{JOB}/repairs:preview")).json()[
            "remaining"
        ]:
            command = remaining[0]["advice"].split("`")[1]
            assert command not in followed, "the advice has had no effect"
            followed.append(command)
            query = {"repeat": command.endswith(" --repeat")}
            command = command.removesuffix(" --repeat")
            if "--for" in command:
                await self.trigger(fire_time=command.split("--for ")[1])
            else:
                self.api.clock.now += 1
                await self.api.client.post(
                    f"{EXECUTIONS}/{command.split()[-1]}/retry", params=query
                )
            await self.drain(repeat=True)
        assert (self.gaps(), max(until for _, until in self.processed) >= end) == ([], True)


async def check_payments(api, steps):
    await api.create(name="job", **WINDOWED | {"delivery": "at_most_once", "overlap": "queue"})
    payments = Payments(api)
    for step in steps:
        await payments.do(step)
    await payments.follow_advice()


@pytest.mark.exhaustive(
    except_for=["sqlite-hour:fail,hour:lose,for 2!", "sqlite-hour:fail,trigger:lose,backfill!"]
)
@pytest.mark.common_sql(except_for=["postgres-pause,hour:lose,switch"])
@pytest.mark.parametrize(
    "steps",
    [
        "hour:lose,hour:lose,hour:fail,hour",
        "trigger,hour:lose,backfill!",
        "trigger,hour:lose,for 1!",
        "pause,hour:lose,for 3!",
        "miss:lose,for 3!",
        "hour:fail,hour:lose,for 2!",
        "hour:fail,hour:lose,for 1!",
        "pause,hour:lose,for 2!,bulk!",
        "hour:fail,trigger:lose,backfill!",
        "pause,hour:lose,switch",
        "pause,trigger:lose,hour,switch,bulk",
    ],
)
async def test_the_advice_of_a_repair_does_an_uncertain_window_exactly_once(api, steps):
    await check_payments(api, steps.split(","))


@pytest.mark.slow
@pytest.mark.parametrize(
    "seed", [0, 1, *(pytest.param(n, marks=pytest.mark.exhaustive) for n in range(2, 30))]
)
async def test_no_sequence_of_failures_and_remedies_repeats_or_loses_a_window(api, seed):
    rng = random.Random(seed)
    actions = "hour hour hour trigger trigger miss pause bulk bulk! backfill backfill! repair"
    results = ["ok", "fail", "lose", "lose"]
    steps = [f"{rng.choice(actions.split())}:{rng.choice(results)}" for _ in range(12)]
    await check_payments(api, steps)
