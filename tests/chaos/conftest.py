"""A PostgreSQL that may be killed, and the counts that the scenarios saw."""

from collections.abc import Iterator
from typing import Any

import pytest

from tests.support.postgres.postgres import PostgresServer
from tests.support.processes.fixtures import cluster, node, receiver
from tests.support.scale import SCALE

__all__ = ["cluster", "node", "receiver"]

FULL = SCALE >= 3
"""Whether the scenarios on PostgreSQL run at their full size, not only at that of CI."""

ON_REPLICAS = (pytest.mark.alone, pytest.mark.needs("etcd", "linux"))
"""The marks of a test, or of a parameter, that starts a replicated cluster."""


@pytest.fixture(scope="session")
def postgres() -> Iterator[PostgresServer]:
    """A durable server, which scenarios may kill and must start again."""
    server = PostgresServer(durable=True).start()
    yield server
    server.remove()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Any:
    """Show the end of the nodes' logs with a failure."""
    report = yield
    if report.failed:
        for one in getattr(item, "tocsin_nodes", ()):
            report.sections.append((f"log of {one.log_path.name}", one.whole_log()[-4_000:]))
    return report


def pytest_terminal_summary(terminalreporter: Any) -> None:
    """Print what the scenarios counted."""
    lines = [
        f"{report.nodeid.rpartition('::')[2]}: {value}"
        for report in terminalreporter.stats.get("passed", [])
        for name, value in report.user_properties
        if name == "counts"
    ]
    if lines:
        terminalreporter.section("counts seen")
        for line in lines:
            terminalreporter.write_line(line)
