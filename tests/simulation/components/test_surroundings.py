"""What ``tocsin doctor`` finds without a person, a node reports by itself."""

from asyncio import sleep
from types import SimpleNamespace

import pytest

from tests.support.stories.installation import MINUTE, simulate
from tocsin.domain.doctor_findings import CheckResult, Finding
from tocsin.node.checks import machine
from tocsin.node.checks.registry import list_checks
from tocsin.node.checks.repeater import CheckRepeater
from tocsin.node.settings import Settings


@pytest.mark.slow
def test_a_nearly_full_disk_is_reported_once_until_there_is_room(monkeypatch):
    disk = SimpleNamespace(total=100 * machine.GIB, free=50 * machine.GIB)
    monkeypatch.setattr(machine.shutil, "disk_usage", lambda _: disk)

    async def story(site):
        for free in (4, 3):
            disk.free = free * machine.GIB
            await sleep(1.6 * MINUTE)
            (problem,) = await site.problems()
            assert problem["cause"].startswith("Less than 5.00 GiB are free for /")
            assert len(site.messages["ops"]) == 1
        disk.free = 6 * machine.GIB
        await sleep(2.5 * MINUTE)
        assert site.events() == ["opened", "closed"]

    simulate(story)


@pytest.mark.parametrize(
    ("kind", "function", "minutes"),
    [
        ("open_files_low", "machine.check_open_files", 0),
        ("redis_failing", "services.check_redis", 2),
        ("clock_skewed", "services.check_clocks", 10),
        ("vacuum_blocked", "registry.databases.check_snapshots", 6 * 60),
        ("upgrade_unfinished", "services.check_upgrade", 7 * 24 * 60),
    ],
)
async def test_a_finding_becomes_a_problem_once_it_has_lasted(monkeypatch, kind, function, minutes):
    findings = [Finding(code="code", problem="it is broken", remedy="repair it")]

    def check(*_):
        return CheckResult(findings=list(findings))

    async def check_service(*_):
        return check()

    stub = check_service if function.startswith("services") else check
    monkeypatch.setattr(f"tocsin.node.checks.{function}", stub)
    checks = list_checks(Settings(), int, object(), None)
    repeater = CheckRepeater(next(check for check in checks if check.kind.name == kind))

    async def problems_after(minute):
        await repeater.step((1 + minute) * 60_000)
        return [(problem.kind, problem.cause) for problem in repeater.problems(0)]

    if minutes:
        assert await problems_after(0) == await problems_after(minutes - 1) == []
    assert await problems_after(minutes) == [(kind, "It is broken")]
    findings.clear()
    assert await problems_after(minutes + 1) == []
