"""How the API shows a monitor."""

from tests.api.harness import Api
from tests.support.build import HOUR, MINUTE, NOW
from tocsin.domain.instant import format_instant


async def test_a_monitor_is_late_since_it_was_due(api: Api) -> None:
    report = {"status": "succeeded", "monitor": {"schedule": {"every": "1h"}}}
    await api.ask("POST", "/api/v1/monitors/sync/reports", status=202, json=report)
    api.clock.now += HOUR + MINUTE
    found = await api.get("/api/v1/monitors/sync")
    assert (found["health"], found["since"]) == ("late", format_instant(NOW + HOUR))
