"""Failures of programs across a fleet, as jobs and as monitors."""

import random
from dataclasses import replace
from itertools import count, product

import pytest

from tests.support import build
from tests.support.build import NOW
from tests.support.monitors.monitors import Watching, monitor
from tocsin.domain.alerts.detection.job_signals import describe_signal, failure_signal
from tocsin.domain.alerts.grouping.grouper import GroupingInput, apply_signals
from tocsin.domain.alerts.policy.routing import AlertPolicy, RoutableChannel
from tocsin.domain.alerts.subjects import job_info, monitor_info
from tocsin.domain.monitors.model import SourceEntry
from tocsin.domain.targets.command import CommandTarget

POLICIES = {"default": AlertPolicy(channels=(RoutableChannel(name="ops", default=True),))}


def watched_line(host, line, output):
    """All hosts are behind one NAT address."""
    entry = SourceEntry(source=host, key=line, fields=(), tags=())
    watched = monitor(f"{host}.{line}", entry=entry)
    error = ": ".join(filter(None, ["exit status 1", output]))
    signal = Watching().fail(NOW, error=error, host="192.0.2.1").signals[0]
    return monitor_info(watched, None), replace(signal, id=watched.id)


def command_job(host, line, output):
    target = CommandTarget(command="python", args=(line,), runner=(host,))
    job = build.job(f"{host}-{line}", target=target)
    attempt = build.failed_attempt(node=host, details={"worker": host, "exit_code": 1})
    run = build.execution(job, attempts=(attempt,))
    signal = failure_signal(run, count=1, since=NOW)
    return job_info(job), describe_signal(signal, run, attempt, target.describe(attempt, output))


def count_incidents(failures):
    infos, signals = zip(*failures, strict=True)
    stored = GroupingInput(
        subjects={info.id: info for info in infos}, memberships=(), incidents=(), policies=POLICIES
    )
    ids = ((str(number), number) for number in count(1))
    return len(apply_signals(signals, stored, NOW, ids=ids).incidents)


kinds = pytest.mark.parametrize("fail", [watched_line, command_job])


@kinds
def test_a_bad_deployment_to_50_hosts_opens_at_most_one_incident_per_line(fail):
    failures = [fail(f"web{number}", line, "") for number, line in product(range(50), "abc")]
    assert count_incidents(failures) == 1
    assert count_incidents(failures[::3] + failures[1::3] + failures[2::3]) == 1
    random.Random(0).shuffle(failures)
    assert count_incidents(failures) <= 3


@kinds
@pytest.mark.parametrize(
    ("first", "second", "incidents"),
    [("", "", 2), ("17", "18", 2), ("no route to db1", "no route to db2", 1), ("oh", "no", 2)],
)
def test_other_lines_on_other_hosts_share_an_incident_only_for_their_text(
    fail, first, second, incidents
):
    assert count_incidents([fail("web", "a", first), fail("db", "b", second)]) == incidents


def test_a_job_and_a_monitor_share_an_incident():
    failures = command_job("web", "a", "disk full"), watched_line("db", "b", "disk full")
    assert count_incidents(failures) == 1
