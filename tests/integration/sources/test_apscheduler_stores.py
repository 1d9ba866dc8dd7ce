"""The adapter lists APScheduler's stores from its own thread, and says what it cannot list."""

import pickle
import threading
from contextlib import ExitStack, closing
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest
from apscheduler.jobstores.base import BaseJobStore
from apscheduler.jobstores.memory import MemoryJobStore
from apscheduler.jobstores.sqlalchemy import SQLAlchemyJobStore
from apscheduler.schedulers.background import BackgroundScheduler
from apscheduler.triggers.cron import CronTrigger
from dateutil import tz
from sqlalchemy import StaticPool, event

from tests.integration.sources.applications.receiver import Receiver
from tests.support.processes.process import WAIT_TIMEOUT, wait_until
from tocsin.client.sources.apscheduler_pickles import read_job
from tocsin.client.sources.runs import monitor_name


class OwnStore(BaseJobStore):
    """A store that the adapter does not know, and may therefore not read."""

    def __init__(self):
        self.memory, self.reads = MemoryJobStore(), []

    def lookup_job(self, job_id):
        self.reads.append("lookup_job")
        return self.memory.lookup_job(job_id)

    def get_all_jobs(self):
        self.reads.append("get_all_jobs")
        return self.memory.get_all_jobs()

    def get_due_jobs(self, now):
        self.reads.append("get_due_jobs")
        return self.memory.get_due_jobs(now)

    def get_next_run_time(self):
        return self.memory.get_next_run_time()

    def add_job(self, job):
        self.memory.add_job(job)

    def update_job(self, job):
        self.memory.update_job(job)

    def remove_job(self, job_id):
        self.memory.remove_job(job_id)

    def remove_all_jobs(self):
        self.memory.remove_all_jobs()


@pytest.fixture
def receiver():
    return Receiver()


@pytest.fixture
def create_scheduler():
    """A listing that a shutdown interrupts may connect again, so connections are closed last."""
    others = set(threading.enumerate())
    with ExitStack() as connections, ExitStack() as stack:
        stack.callback(wait_until, lambda: set(threading.enumerate()) <= others, "the threads end")

        def create(store):
            if isinstance(store, SQLAlchemyJobStore):
                event.listen(store.engine, "connect", lambda new, _: connections.push(closing(new)))
            defaults = {"misfire_grace_time": None}
            scheduler = BackgroundScheduler(jobstores={"default": store}, job_defaults=defaults)
            stack.callback(lambda: scheduler.running and scheduler.shutdown())
            return scheduler

        yield create


@pytest.fixture
def sqlite(tmp_path):
    return SQLAlchemyJobStore(f"sqlite:///{tmp_path}/jobs.db")


def last_keys(receiver):
    return [entry["key"] for last in receiver.inventories[-1:] for entry in last["entries"]]


def test_an_unknown_store_is_named_and_its_jobs_are_learned_without_reading_it(
    create_scheduler, receiver, caplog
):
    store = OwnStore()
    scheduler = create_scheduler(store)
    scheduler.add_job(int, "interval", days=1, id="added")
    scheduler.add_job(int, "date", run_date="2100-01-01", id="once")
    receiver.watch(scheduler)
    scheduler.start()
    receiver.wait_for_inventories(1)
    assert last_keys(receiver) == ["added"]
    assert "default (OwnStore) cannot be listed" in receiver.inventories[0]["error"]
    wait_until(lambda: "cannot be listed" in caplog.text, "the application logs it")

    now = datetime.now(UTC)
    stored = create_scheduler(store.memory)  # It stands for another process.
    stored.start(paused=True)
    stored.add_job(int, "interval", days=1, id="stored", next_run_time=now)
    scheduler.remove_job("added")
    scheduler.wakeup()
    receiver.wait_for(lambda: last_keys(receiver) == ["stored"])
    assert set(store.reads) == {"get_due_jobs"}


@pytest.mark.slow
def test_the_loop_is_not_woken_for_an_inventory(create_scheduler, receiver):
    store = OwnStore()
    scheduler = create_scheduler(store)
    scheduler.start()
    wait_until(lambda: store.reads, "the first pass")
    receiver.watch(scheduler)
    receiver.wait_for_inventories(2)
    assert store.reads == ["get_due_jobs"]


def test_an_unreadable_job_is_named_and_kept(create_scheduler, receiver, sqlite):
    scheduler = create_scheduler(sqlite)
    scheduler.start()
    scheduler.add_job(int, "interval", days=1, id="healthy")
    with sqlite.engine.begin() as connection:
        connection.execute(sqlite.jobs_t.insert(), {"id": "damaged", "job_state": b"?"})
    receiver.watch(scheduler)
    receiver.wait_for_inventories(1)
    assert last_keys(receiver) == ["healthy"]
    assert "cannot be read, such as 'damaged'" in receiver.inventories[0]["error"]
    sqlite.remove_job("damaged")  # This raises if it is gone.


@pytest.mark.parametrize("protocol", [0, 2, pickle.HIGHEST_PROTOCOL])
def test_a_shared_connection_is_listed_with_each_pickle_protocol(
    create_scheduler, receiver, protocol
):
    options = {"poolclass": StaticPool, "connect_args": {"check_same_thread": False}}
    store = SQLAlchemyJobStore("sqlite://", engine_options=options, pickle_protocol=protocol)
    scheduler = create_scheduler(store)
    scheduler.add_job(print, "cron", [{1}, OSError()], hour=2, timezone="Asia/Tokyo")
    receiver.watch(scheduler)
    scheduler.start()
    receiver.wait_for_inventories(1)
    (entry,) = receiver.inventories[0]["entries"]
    assert entry["schedule"] == {"oncalendar": "*-*-* 02:00:00", "timezone": "Asia/Tokyo"}


@pytest.mark.slow
def test_jobs_run_under_their_keys_while_20_000_one_off_jobs_are_listed(
    create_scheduler, receiver, sqlite
):
    scheduler, ran, held_up = create_scheduler(sqlite), threading.Event(), []
    scheduler.start()
    later = datetime.now(UTC) + timedelta(days=1)
    state = scheduler.add_job(int, "date", run_date=later).__getstate__()
    rows = [
        {
            "id": name,
            "next_run_time": later.timestamp(),
            "job_state": pickle.dumps(state | {"id": name}),
        }
        for name in map(str, range(20_000))
    ]
    with sqlite.engine.begin() as connection:
        connection.execute(sqlite.jobs_t.insert(), rows)
    scheduler.add_job(int, "interval", ["1"], days=1, id="f" * 32)
    is_listing = threading.Event()

    @event.listens_for(sqlite.engine, "before_cursor_execute")
    def hold_the_listing(_connection, _cursor, statement, *_):
        if "job_state" in statement and "WHERE" not in statement and "SELECT" in statement:
            is_listing.set()
            held_up.append((threading.current_thread().name, ran.wait(WAIT_TIMEOUT / 10)))

    scheduler.add_listener(lambda seen: hasattr(seen, "retval") and ran.set())
    receiver.watch(scheduler)
    assert is_listing.wait(WAIT_TIMEOUT)
    scheduler.add_job(int, "interval", ["x"], days=1, next_run_time=datetime.now(UTC))
    receiver.wait_for(lambda: len(receiver.reports) == 2 and len(last_keys(receiver)) == 2)
    assert set(held_up) == {("tocsin-source", True)}
    second = monitor_name("shop", "int #2")
    assert sorted(receiver.reports) == [(second, "failed"), (second, "started")]


def test_a_shutdown_ends_the_thread_and_a_restart_lists_again(create_scheduler, receiver):
    scheduler = create_scheduler(MemoryJobStore())
    receiver.watch(scheduler)
    for name in ("first", "second"):
        others = set(threading.enumerate())
        scheduler.add_job(int, "interval", days=1, id=name)
        scheduler.start()
        receiver.wait_for(lambda name=name: last_keys(receiver) == [name])
        scheduler.shutdown()
        wait_until(lambda others=others: set(threading.enumerate()) <= others, "the threads end")
    assert all(inventory["entries"] for inventory in receiver.inventories)


@pytest.mark.parametrize("zone", [UTC, ZoneInfo("Asia/Tokyo"), tz.gettz("Asia/Tokyo"), tz.tzutc()])
def test_a_stored_job_keeps_its_zone(zone):
    due_at = datetime(2100, 1, 1, tzinfo=zone)
    job = BackgroundScheduler().add_job(int, CronTrigger(timezone=zone), next_run_time=due_at)
    job._modify(misfire_grace_time=1, coalesce=True, max_instances=1)
    stored = read_job(pickle.dumps(job.__getstate__()))
    assert (stored.trigger.timezone, stored.next_run_time) == (zone, due_at)
