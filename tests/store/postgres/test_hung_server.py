"""A store leaves a server that hangs, but lets a healthy one take its time."""

import asyncio
from contextlib import closing
from threading import Event

import pytest

from tests.support.build import NOW
from tests.support.postgres.postgres import PostgresServer, shared_server
from tests.support.processes.process import WAIT_TIMEOUT, free_port
from tests.support.processes.proxy import Proxy
from tocsin.domain.errors import StoreUnavailable
from tocsin.store.postgres import PostgresStore, listen_notify, migrate
from tocsin.store.postgres.database import make_engine
from tocsin.store.postgres.statements import raw_connection

pytestmark = pytest.mark.needs("postgres")


@pytest.fixture
def proxy():
    with closing(Proxy(shared_server().port)) as proxy:
        yield proxy


@pytest.fixture
def proxied_url(url, proxy):
    return shared_server().url(url.rpartition("/")[2], port=proxy.port)


@pytest.fixture
async def store(proxied_url):
    store = PostgresStore(proxied_url, stall=600_000)
    await store.open()
    await renew(store)
    yield store
    await store.close()


@pytest.fixture
def pass_an_hour(monkeypatch):
    async def advance():
        await asyncio.sleep(0)
        loop = asyncio.get_running_loop()
        before = loop.time
        monkeypatch.setattr(loop, "time", lambda: before() + 3_600)
        await asyncio.sleep(0.001)

    return advance


async def renew(store):
    await store.renew("inc-a", now=NOW, ttl=5_000)


async def start_long_statement(store):
    started = Event()

    def work(conn):
        raw_connection(conn).execute("SET LOCAL statement_timeout = 0")
        started.set()
        raw_connection(conn).execute(
            "DO $$ BEGIN WHILE NOT EXISTS (SELECT FROM facts WHERE name = 'done') "
            "LOOP PERFORM pg_sleep(0.05); END LOOP; END $$"
        )

    task = asyncio.create_task(store._database.write(work))
    assert await asyncio.to_thread(started.wait, WAIT_TIMEOUT)
    return task


@pytest.fixture
def end_long_statement(sql):
    def end():
        sql("INSERT INTO facts VALUES ('done', '') ON CONFLICT DO NOTHING")

    yield end
    end()


async def assert_fails(task):
    with pytest.raises(StoreUnavailable):
        await asyncio.wait_for(task, WAIT_TIMEOUT)


@pytest.mark.usefixtures("end_long_statement")
async def test_an_unanswered_renewal_ends_what_waits_for_the_server(store, proxy, pass_an_hour):
    statement = await start_long_statement(store)
    await renew(store)
    proxy.hold()
    renewal = asyncio.create_task(renew(store))
    assert await asyncio.to_thread(proxy.has_blocked.wait, WAIT_TIMEOUT)
    await pass_an_hour()
    await assert_fails(statement)
    await assert_fails(renewal)
    proxy.release()
    await renew(store)


async def test_a_long_statement_continues_while_the_lease_is_renewed(
    store, pass_an_hour, end_long_statement
):
    statement = await start_long_statement(store)
    await renew(store)
    await pass_an_hour()
    end_long_statement()
    await statement


@pytest.mark.exhaustive
@pytest.mark.usefixtures("end_long_statement")
async def test_a_renewal_on_another_server_ends_what_waits_for_the_first(
    store, url, proxy, pass_an_hour, request
):
    other, name = PostgresServer().start(), url.rpartition("/")[2]
    request.addfinalizer(other.remove)
    other.execute(f"CREATE DATABASE {name}")
    migrate(other.url(name))
    statement = await start_long_statement(store)
    proxy.target = other.port
    await renew(store)
    await pass_an_hour()
    await assert_fails(statement)
    await renew(store)


def test_new_connections_begin_with_the_host_that_answered_last(proxy):
    port = shared_server().port
    hosts = f"127.0.0.1:{proxy.port},127.0.0.1:{port}"
    engine = make_engine(f"postgresql://postgres@{hosts}/postgres?target_session_attrs=read-write")
    for proxy.target in (free_port(), port):
        with engine.connect() as conn:
            assert raw_connection(conn).info.port == port


async def test_notifications_give_up_on_a_hung_server(proxied_url, proxy, pass_an_hour):
    notifications = listen_notify.PostgresNotifications(proxied_url)
    await notifications.send(b"first")
    proxy.hold()
    sending = asyncio.create_task(notifications.send(b"second"))
    await pass_an_hour()
    await assert_fails(sending)
    await notifications.stop()
