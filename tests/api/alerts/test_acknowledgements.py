"""An incident says whether its acknowledgement is still in force."""

from tests.api.alerts.incidents import fail
from tocsin.domain.instant import DAY, format_instant

INCIDENT = "/api/v1/incidents/1"


async def test_an_acknowledgement_expires_after_a_day_and_can_be_renewed(api):
    await fail(api, "import")
    assert (await api.get(INCIDENT))["acknowledged_until"] is None
    for _ in range(2):
        await api.ask("POST", f"{INCIDENT}/acknowledge")
        end = api.clock.now + DAY
        api.clock.now = end - 1
        assert (await api.get(INCIDENT))["acknowledged_until"] == format_instant(end)
        api.clock.now = end
        (expired,) = (await api.get("/api/v1/incidents"))["items"]
        assert expired["acknowledged_at"] is not None
        assert expired["acknowledged_until"] is None
