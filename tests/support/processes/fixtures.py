"""Nodes, clusters and a receiver as real processes, which end with their test.

A ``conftest.py`` imports them, and supplies the fixture ``postgres`` for a cluster.
"""

from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

import pytest

from tests.support.postgres.postgres import PostgresServer
from tests.support.processes.cluster import Cluster, ConnectedRows
from tests.support.processes.process import Receiver, Tocsin

NodeFactory = Callable[..., Tocsin]
ClusterFactory = Callable[..., Cluster]


@pytest.fixture
def receiver(tmp_path: Path) -> Iterator[Receiver]:
    """A receiver of the calls."""
    process = Receiver(tmp_path)
    yield process
    process.close()


@pytest.fixture
def node(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[NodeFactory]:
    """Makes nodes (not started) that end with the test and must never have shown a traceback."""
    made: list[Tocsin] = []
    request.node.tocsin_nodes = made

    def make(*, home: Path = tmp_path, env: dict[str, str] | None = None, **options: Any) -> Tocsin:
        # A short lease, so that rescue comes soon; everything else as it is by default.
        short = {"TOCSIN_LEASE_TTL": "2s", "TOCSIN_HEARTBEAT_INTERVAL": "500ms"}
        name = f"node-{len(made)}"
        made.append(Tocsin(home, env=short if env is None else env, **{"name": name, **options}))
        return made[-1]

    yield make
    for one in made:
        one.close()
    _no_tracebacks(made)


@pytest.fixture
def cluster(
    tmp_path: Path, postgres: PostgresServer, request: pytest.FixtureRequest
) -> Iterator[ClusterFactory]:
    """Makes clusters (without nodes) that end with the test, without a traceback in any log."""
    made: list[Cluster] = []

    def make(**options: Any) -> Cluster:
        made.append(Cluster(tmp_path, postgres, rows=ConnectedRows, **options))
        request.node.tocsin_nodes = made[-1].nodes
        return made[-1]

    yield make
    for one in made:
        one.close()
        _no_tracebacks(one.nodes)


def _no_tracebacks(nodes: Sequence[Tocsin]) -> None:
    for one in nodes:
        log = one.whole_log()
        at = log.find("Traceback")
        assert at < 0, f"a traceback in the log:\n{log[max(0, at - 500) : at + 4_000]}"
