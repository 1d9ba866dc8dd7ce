"""The company's application: Tocsin calls it, and watches its APScheduler."""

from functools import partial
from math import inf

from apscheduler.executors.base import BaseExecutor, run_job
from apscheduler.schedulers.base import BaseScheduler

from tests.simulation.alerts.month.clients import KEY, SERVER, run_thread
from tests.simulation.alerts.month.company import SCHEDULED
from tests.simulation.alerts.month.record import ZONE, Failure
from tests.support.stories.clock import MINUTE
from tocsin.client import Client, watch

LONGEST_RETRIES = 6 * MINUTE
"""Retries that outlast a deploy take about five minutes. Longer ones excuse no later alert."""


class _Scheduler(BaseScheduler):
    """The application calls ``_process_jobs``, as the loop of each kind of scheduler does."""

    def shutdown(self, wait=True):
        super().shutdown(wait)

    def wakeup(self):
        """Jobs are only added before the start."""


class _Executor(BaseExecutor):
    def __init__(self, finish_later):
        super().__init__()
        self._finish_later = finish_later

    def _do_submit_job(self, job, run_times):
        events = run_job(job, job._jobstore_alias, run_times, self._logger.name)
        self._finish_later(partial(self._run_job_success, job.id, events))


class Application:
    def __init__(self, world):
        self.scheduled = dict(SCHEDULED)
        self.slow_payment_at = inf
        """From then on, the next payment outlasts its timeout."""
        self.payment = None
        """The ``Failure`` of that payment."""
        self._world, self._rng = world, world.rng("application")
        self.deploys = 0
        self._outage = None
        self._runs = set()
        self._flaky_at = 0
        world.respond = self._respond

    @property
    def is_down(self):
        return self._outage is not None

    async def _respond(self, name):
        world = self._world
        if self._outage:
            world.note("A deploy fails a job's calls", name)
            if self._outage == "refuses":
                raise ConnectionRefusedError
            return 502
        if name == "card-billing" and world.time >= self.slow_payment_at:
            if not self.payment:
                self.payment = Failure("Payment times out", name, world.time, world.time)
                world.record.failures.append(self.payment)
                try:
                    await world.sleep(10 * MINUTE)
                finally:
                    self.payment.certain_at = world.time
            if world.time < self.payment.began_at + 10 * MINUTE:
                self.payment.certain_at = min(world.time, self.payment.began_at + LONGEST_RETRIES)
                return 503  # The first call is still at work.
        if name == "flaky-partner" and world.time > self._flaky_at + 3 * 86_400:
            self._flaky_at = world.time
            world.note("A flaky HTTP job", name)
            return 503
        await world.sleep(0.2)
        return 200

    async def start(self):
        def start():
            executors = {"default": _Executor(self._finish_later)}
            self._scheduler = scheduler = _Scheduler(timezone=ZONE, executors=executors)
            for name, trigger in self.scheduled.items():
                scheduler.add_job(int, id=name, **trigger)
            watch(scheduler, "shop", client=Client(SERVER, key=KEY))
            scheduler.start()

        await run_thread(start, "app")
        self._loop = self._world.spawn(self._schedule())

    async def _schedule(self):
        while True:
            await self._world.sleep(await run_thread(self._scheduler._process_jobs, "app") + 0.002)

    def _finish_later(self, finish):
        async def work():
            await self._world.sleep(self._rng.uniform(0.5, 4))
            await run_thread(finish, "app")

        task = self._world.spawn(work())
        self._runs.add(task)
        task.add_done_callback(self._runs.discard)

    async def deploy(self, seconds, outage):
        """Restart. Meanwhile the application ``refuses`` connections, or its proxy returns 502."""
        world, back_at = self._world, self._world.time + seconds
        world.stay_awake(seconds + 2 * MINUTE)
        world.note("A deploy restarts an APScheduler interval", "sync-stock")
        self._outage = outage
        self.deploys += 1
        self._loop.cancel()
        for run in list(self._runs):
            await run
        await run_thread(self._scheduler.shutdown, "app")
        await world.until(back_at)
        self._outage = None
        await self.start()
