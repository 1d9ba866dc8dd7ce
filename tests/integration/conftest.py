"""Real nodes for the tests that start their own."""

import pytest

from tests.support.postgres.postgres import PostgresServer, shared_server
from tests.support.processes.fixtures import cluster, node, receiver

__all__ = ["cluster", "node", "receiver"]


@pytest.fixture
def postgres() -> PostgresServer:
    """No test here harms the server."""
    return shared_server()
