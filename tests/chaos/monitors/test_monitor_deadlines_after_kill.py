"""Many monitors fall silent while a node dies: the other node reports each of them once."""

import asyncio
from collections import Counter
from typing import Any

import pytest

from tests.chaos.engine.random_jobs import sleep_until
from tests.support.build import HOUR, MINUTE, SECOND, every
from tests.support.monitors.monitors import monitor
from tests.support.monitors.watched import fill
from tests.support.processes.cluster import SHORT_LEASES
from tests.support.processes.fixtures import ClusterFactory
from tests.support.processes.process import Receiver, now_ms, wait_until
from tests.support.scale import scaled
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.pauses_and_edits import initial_state
from tocsin.domain.monitors.state import Report, ReportStatus
from tocsin.store.port.monitors import MonitorWithState
from tocsin.store.postgres import PostgresStore

pytestmark = pytest.mark.alone

TEAMS, EACH = scaled(40), 25
OVER: Millis = 4 * SECOND

# Subjects that joined are announced a minute after the first message, which this does not wait for.
_BEHIND = "SELECT count(*) FROM notices WHERE wanted > told AND (telling <> 'grew' OR tries > 0)"
_DOWN = "SELECT count(DISTINCT subject_id) FROM incident_subjects WHERE recovered_at IS NULL"


def falling(team: int, number: int, end: Millis) -> MonitorWithState:
    """A monitor whose grace ends at an instant, and of which one team is told."""
    name = f"team-{team}-{number}"
    one = monitor(name, every(HOUR), grace=MINUTE, channels=(f"team-{team}",))
    said = Report(id=one.id, status=ReportStatus.SUCCEEDED, at=end - HOUR - MINUTE)
    return MonitorWithState(
        monitor=one, state=apply_report(one, initial_state(one.spec, said.at), said).state
    )


def test_each_missed_monitor_alerts_once_although_a_node_dies(
    cluster: ClusterFactory, receiver: Receiver, record_property: Any
) -> None:
    them = cluster(env=SHORT_LEASES)
    them.start(2)
    for team in range(TEAMS):
        name = f"team-{team}"
        channel = {"kind": "webhook", "settings": {"url": receiver.url(f"/ok/{name}")}}
        them.any.client.put(f"/api/v1/channels/{name}", json=channel).raise_for_status()
    start = now_ms() + 3 * SECOND
    ends = [start + place * OVER // EACH for place in range(EACH)]
    watched = [falling(team, place, end) for team in range(TEAMS) for place, end in enumerate(ends)]
    asyncio.run(fill(PostgresStore(them.url), watched))
    sleep_until((start + OVER // 2) / 1_000)
    them.kill(them.living[0])

    wait_until(lambda: them.rows.one(_DOWN) == TEAMS * EACH, "all are down", poll=0.1)
    wait_until(lambda: them.rows.one(_BEHIND) == 0, "all notifications are sent", poll=0.1)
    record_property("counts", f"notified {(now_ms() - ends[-1]) / 1_000:.1f} s after the last one")
    them.stop()

    incidents = them.rows.query("SELECT incident_id::text, channel, told FROM notices")
    assert len(incidents) == TEAMS
    arrivals = [one.execution_id for one in receiver.arrivals()]
    for of, channel, told in incidents:
        own = {key.rpartition(".")[2] for key in arrivals if key.startswith(f"{of}.{channel}.")}
        assert {key for key in own if key.endswith("opened")} == {"1-opened"}
        # A change has the number of the last thing in it, what people notice that of the first.
        last = max(int(key.partition("-")[0]) for key in own)
        assert str(told) in own or {f"{last}-opened", f"{last}-grew"} & own, own
    again = {key for key, count in Counter(arrivals).items() if count > 1}
    assert len(again) <= TEAMS, "only what the dead node had in hands comes twice"
