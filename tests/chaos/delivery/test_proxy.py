"""A node behind a proxy: whole, down, and back; with the password in no place where it shows."""

import contextlib
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.delivery.squid import Squid
from tests.support.processes.cluster import LONG_LEASES
from tests.support.processes.fixtures import NodeFactory
from tests.support.processes.process import Receiver, wait_until
from tests.support.scale import sampled

pytestmark = pytest.mark.needs("linux", "squid")

SECRET = "geh3im"
LOGIN = "b3BzOmdlaDNpbQ=="  # ops:geh3im


@pytest.fixture
def proxy(receiver: Receiver) -> Iterator[Squid]:
    with Squid("ops", SECRET, receiver.port) as squid:
        yield squid


@pytest.mark.parametrize("processes", sampled([1, 2], 1))
@pytest.mark.usefixtures("cold_start")
def test_calls_leave_through_the_proxy_and_wait_for_it_where_it_is_down(
    processes: int, node: NodeFactory, receiver: Receiver, proxy: Squid
) -> None:
    url = f"http://ops:{SECRET}@127.0.0.1:{proxy.port}"
    behind = node(
        env=LONG_LEASES | {"TOCSIN_PROXY": url, "TOCSIN_NO_PROXY": ""},
        options=("--processes", str(processes)),
    ).start()
    behind.create(
        [
            {
                "name": "beyond",
                "schedule": {"at": "2999-01-01T00:00:00Z"},
                "target": {"url": receiver.url(), "body": {}},
                "retry": {"max_attempts": 100, "initial": "500ms", "factor": 1},
                "delivery": "at_most_once",
            }
        ]
    )

    def ended(execution: str) -> object:
        found = behind.get(f"/executions/{execution}")
        return found if found["finished_at"] else None

    first = behind.post("/jobs/beyond/trigger", {}, expect=202)["id"]
    done = wait_until(lambda: ended(first), "the call through the proxy is over")
    [attempt] = done["attempts"]
    assert (done["state"], attempt["http_status"]) == ("succeeded", 200), done
    assert attempt["timings"]["proxy_ms"] > 0
    assert receiver.count() == 1

    proxy.stop()
    assert proxy.requests() == [f"ops CONNECT 127.0.0.1:{receiver.port}"]
    second = behind.post("/jobs/beyond/trigger?repeat=true", {}, expect=202)["id"]
    tried = wait_until(
        lambda: behind.get(f"/executions/{second}")["attempts"], "a call has met no proxy"
    )
    assert tried[0]["error_kind"] == "connection"
    assert (
        f"cannot connect to the proxy 127.0.0.1:{proxy.port}: connection refused"
        in (tried[0]["error"])
    )
    proxy.start()
    done = wait_until(lambda: ended(second), "the call has been made when the proxy was back")
    assert done["state"] == "succeeded", done
    assert receiver.count() == 2

    told = behind.client.get("/api/v1/executions").text + behind.client.get("/metrics").text
    for text in (told, behind.whole_log(), *_command_lines()):
        assert SECRET not in text
        assert LOGIN not in text
    assert behind.terminate() == 0


def _command_lines() -> Iterator[str]:
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):  # it has ended meanwhile
            yield path.read_text(errors="replace")
