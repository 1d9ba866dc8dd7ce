import pytest

from tests.chaos.replicated.scenario import SETTINGS, at_own_addresses
from tests.support.processes.replicas import Replicas


@pytest.fixture
def replicas(tmp_path, request):
    """Three nodes on loopback, not started."""
    with Replicas(tmp_path, env=SETTINGS) as cluster:
        at_own_addresses(cluster)
        request.node.tocsin_nodes = cluster.nodes
        yield cluster
