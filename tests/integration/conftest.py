"""Real processes for attacks."""

import pytest

from tests.chaos.conftest import NodeFactory, cluster, node, receiver
from tests.support.postgres.postgres import PostgresServer, shared_server

__all__ = ["NodeFactory", "cluster", "node", "receiver"]


@pytest.fixture
def postgres() -> PostgresServer:
    """No test here harms the server."""
    return shared_server()
