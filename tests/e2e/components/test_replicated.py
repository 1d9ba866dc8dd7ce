"""The pages through a follower of a real replicated cluster."""

from collections.abc import Iterator

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import VisitFactory
from tests.support.processes.replicas import Member, Replicas

pytestmark = [pytest.mark.alone, pytest.mark.needs("etcd", "linux")]


@pytest.fixture
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Replicas]:
    # A busy machine must not cause an election.
    env = {"TOCSIN_LEADER_TIMEOUT": "30s", "TOCSIN_LEASE_TTL": "60s"}
    with Replicas(tmp_path_factory.mktemp("cluster"), env=env) as replicas:
        replicas.start().wait_healthy()
        yield replicas


@pytest.fixture
def node(cluster: Replicas) -> Member:
    return cluster.followers()[0]


@pytest.mark.exhaustive
def test_the_pages_show_the_leader_and_a_missing_replica(
    visit: VisitFactory, cluster: Replicas
) -> None:
    leader, other = cluster.leader(), cluster.followers()[1]
    look = visit()
    page = look.open("/cluster")
    rows = page.get_by_role("region", name="Replicas", exact=True).get_by_role("row")
    expect(rows.filter(has_text="Leader")).to_contain_text(leader.name)
    expect(rows.filter(has_text="Follower")).to_have_count(2)

    other.terminate()
    wrong = page.get_by_role("alert", name="Cluster problems")
    expect(wrong).to_contain_text(f"{other.name} is ")
    assert look.violations() == []
    look.open("/")
    expect(page.get_by_test_id("verdict")).to_have_text("The cluster needs attention")
