"""Messages between nodes, on a real server."""

import asyncio
from collections.abc import AsyncIterator

import psycopg
import pytest

from tests.support.delivery.refused import REFUSED
from tests.support.postgres.postgres import new_database, shared_server
from tests.support.processes.process import WAIT_TIMEOUT, wait_until
from tocsin.domain.errors import StoreUnavailable
from tocsin.store.postgres import listen_notify as notices_module
from tocsin.store.postgres.listen_notify import PostgresNotifications

pytestmark = pytest.mark.needs("postgres")


class Node:
    """One end, and what it heard."""

    def __init__(self, url: str) -> None:
        self.heard: list[bytes] = []
        self.missed = 0
        self.database = url.rpartition("/")[2]
        self.notices = PostgresNotifications(url)
        self.receive = self.heard.append

    async def start(self) -> None:
        await self.notices.start(lambda message: self.receive(message), self._note)  # noqa: PLW0108  # a test replaces it

    def _note(self) -> None:
        self.missed += 1

    async def hears(self, message: bytes) -> None:
        """Wait until it has heard this."""
        async with asyncio.timeout(WAIT_TIMEOUT):
            while message not in self.heard:
                await asyncio.sleep(0.01)


@pytest.fixture
async def two() -> AsyncIterator[tuple[Node, Node]]:
    url = new_database()
    nodes = Node(url), Node(url)
    for node in nodes:
        await node.start()
    # Listening begins when a connection is there.
    async with asyncio.timeout(WAIT_TIMEOUT):
        while not (nodes[0].heard and nodes[1].heard):
            await nodes[0].notices.send(b"hello")
            await asyncio.sleep(0.02)
    yield nodes
    for node in nodes:
        await node.notices.stop()


def cut_all(database: str) -> None:
    """End every session on a database, as a restart of the server would; returns when all have."""
    shared_server().execute(
        "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity "
        f"WHERE datname = '{database}' AND pid <> pg_backend_pid()"
    )


async def test_all_nodes_hear_what_one_sends(two: tuple[Node, Node]) -> None:
    message = '{"größe": "☃"}'.encode() + b"x" * 7_800
    await two[0].notices.send(message)
    await two[1].hears(message)
    await two[0].hears(message)


async def test_nodes_of_other_databases_hear_nothing(two: tuple[Node, Node]) -> None:
    other = Node(new_database())
    await other.start()
    while not other.heard:
        await other.notices.send(b"theirs")
        await asyncio.sleep(0.02)
    await two[0].notices.send(b"for us")
    await two[1].hears(b"for us")
    await other.notices.send(b"the end")
    await other.hears(b"the end")
    assert set(other.heard) == {b"theirs", b"the end"}
    await other.notices.stop()


async def test_cut_connections_are_made_anew_and_that_is_told(two: tuple[Node, Node]) -> None:
    one, other = two
    cut_all(one.database)
    with pytest.raises(StoreUnavailable):
        await one.notices.send(b"into the void")
    async with asyncio.timeout(WAIT_TIMEOUT):
        while not other.missed:
            await asyncio.sleep(0.02)
    await one.notices.send(b"again")
    await other.hears(b"again")
    assert b"into the void" not in other.heard


async def test_nodes_meet_again_on_the_server_that_can_be_written_to(
    two: tuple[Node, Node], monkeypatch: pytest.MonkeyPatch
) -> None:
    """A session stays with a primary that was demoted, where nobody else may be listening."""
    monkeypatch.setattr(notices_module, "WRITABLE_CHECK_INTERVAL", 0.05)
    monkeypatch.setattr(notices_module, "RECONNECT_DELAY", 0.01)
    one, other = two
    alter = f'ALTER DATABASE "{one.database}"'
    shared_server().execute(f"{alter} SET default_transaction_read_only = on")
    cut_all(one.database)
    async with asyncio.timeout(WAIT_TIMEOUT):
        while min(one.missed, other.missed) < 3:
            await asyncio.sleep(0.01)
    check_writable, writable = notices_module._check_writable, set()

    async def note_writable(conn) -> None:
        await check_writable(conn)
        writable.add(conn)

    # A read-only session listens too, until its first check ends it.
    monkeypatch.setattr(notices_module, "_check_writable", note_writable)
    shared_server().execute(f"{alter} RESET default_transaction_read_only")
    async with asyncio.timeout(WAIT_TIMEOUT):
        while len(writable) < 2:
            await asyncio.sleep(0.01)
    await one.notices.send(b"again")
    await other.hears(b"again")


async def test_without_a_server_sending_fails_and_stopping_works() -> None:
    node = Node(f"postgresql://postgres@127.0.0.1:{REFUSED}/nowhere")
    await node.start()
    with pytest.raises(StoreUnavailable):
        await node.notices.send(b"hello")
    await node.notices.stop()


async def test_a_message_that_cannot_be_taken_does_not_end_the_listening(
    two: tuple[Node, Node], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(notices_module, "RECONNECT_DELAY", 0.01)
    one, other = two
    asked: list[bytes] = []

    def take(message: bytes) -> None:
        asked.append(message)
        if message == b"poison":
            raise KeyError("a bug of a listener")
        other.heard.append(message)

    other.receive = take
    await one.notices.send(b"poison")
    async with asyncio.timeout(WAIT_TIMEOUT):
        while other.missed == 0:
            await asyncio.sleep(0.01)
    await one.notices.send(b"after it")
    await other.hears(b"after it")
    assert b"poison" in asked


async def test_the_server_hangs_up_on_a_node_that_stands_still(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Otherwise it would keep for it, without end, what the others send."""
    monkeypatch.setattr(notices_module, "LISTENER_TIMEOUT", 1_000)
    url = new_database()
    node = Node(url)
    await node.start()
    try:
        while not node.heard:
            await node.notices.send(b"hello")
            await asyncio.sleep(0.02)
        listeners = (
            "SELECT count(*) FROM pg_stat_activity "
            "WHERE query LIKE 'LISTEN%' AND datname = current_database()"
        )
        # From here on nothing of the node runs: its loop is this very thread.
        with psycopg.connect(url, autocommit=True) as conn:
            assert conn.execute(listeners).fetchone() == (1,)

            def flood() -> bool:
                for _ in range(50):
                    conn.execute("SELECT pg_notify('tocsin', repeat('x', 7900))")
                return conn.execute(listeners).fetchone() == (0,)

            wait_until(flood, "the server disconnects the listener", poll=0.05)
    finally:
        await node.notices.stop()


async def test_a_connection_is_not_closed_under_a_message_that_is_being_sent() -> None:
    """The event loop waits on its descriptor then, and uvloop aborts the process for that."""
    done: list[str] = []
    answered = asyncio.Event()

    class Sending:
        async def execute(self, *_: object) -> None:
            await answered.wait()
            done.append("sent")

        async def close(self) -> None:
            done.append("closed")

    notices = PostgresNotifications("postgresql:///unused")
    notices._sending = Sending()
    both = asyncio.gather(notices.send(b"news"), notices.stop())
    asyncio.get_running_loop().call_soon(answered.set)
    await both
    assert done == ["sent", "closed"]
