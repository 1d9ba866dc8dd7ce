"""Listing incidents and their notifications."""

from typing import Any

import pytest

from tests.api.alerts.incidents import fail
from tests.api.harness import Api
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import MINUTE, every
from tocsin.domain.alerts.incident import Severity
from tocsin.domain.alerts.notification import NotificationType
from tocsin.services.common.ids import Uuid7
from tocsin.store.port.alerts import MAX_LISTED_SUBJECTS, Delivery, IncidentQuery

INCIDENTS = "/api/v1/incidents"
CHANNEL = {"kind": "webhook", "settings": {"url": "https://hooks.example/alerts"}}


async def numbers(api: Api, **params: Any) -> list[int]:
    return [one["number"] for one in (await api.get(INCIDENTS, **params))["items"]]


class TestList:
    @pytest.fixture
    async def two(self, api: Api) -> dict[str, Any]:
        """One that matters more than the other, which is closed."""
        await api.ask(
            "PUT", "/api/v1/rules/minor", status=201,
            json={"when": {"names": ["tidy-up"]}, "severity": "info"},
        )  # fmt: skip
        await fail(api, "tidy-up")
        job = await fail(api, "import_1")
        await api.ask("POST", f"{INCIDENTS}/1/close")
        return job

    async def test_the_newest_incidents_come_first(self, api: Api, two: dict[str, Any]) -> None:
        assert await numbers(api) == [2, 1]

    async def test_incidents_are_filtered_by_subject(self, api: Api, two: dict[str, Any]) -> None:
        assert await numbers(api, subject="import_1") == [2]
        assert await numbers(api, subject=two["id"].upper()) == [2]
        # Neither a part of a name nor a pattern.
        assert await numbers(api, subject="import") == []
        assert await numbers(api, subject="importx1") == []

    async def test_incidents_are_filtered_by_severity_and_state(
        self, api: Api, two: dict[str, Any]
    ) -> None:
        assert await numbers(api, severity="info") == [1]
        assert await numbers(api, severity="critical") == [2]
        assert await numbers(api, severity="info", open=True) == []

    async def test_an_invalid_subject_filter_is_rejected(self, api: Api) -> None:
        asked = {"params": {"subject": "%"}}
        assert await api.problems("GET", INCIDENTS, **asked) == [("subject", "pattern")]


async def test_an_incident_lists_its_notifications(api: Api) -> None:
    await api.ask("PUT", "/api/v1/channels/ops", status=201, json=CHANNEL)
    await fail(api, "first")
    await fail(api, "second")
    first, second = [await api.get(f"{INCIDENTS}/{number}") for number in (1, 2)]
    assert first["channels"] == ["ops"]
    new_id = Uuid7(api.clock)
    for incident, notification_type, error in (
        (first, NotificationType.OPENED, "no response"),
        (first, NotificationType.OPENED, None),
        (second, NotificationType.OPENED, None),
        (first, NotificationType.REMINDER, None),
    ):
        api.clock.now += MINUTE
        await api.store.add_delivery(
            Delivery(
                id=new_id(), namespace="default", channel="ops", at=api.clock.now,
                notification_type=notification_type,
                incident_id=incident["id"], incident_number=incident["number"], duration=12,
                error=error,
            )
        )  # fmt: skip
    told = (await api.get(f"{INCIDENTS}/1/deliveries"))["items"]
    assert [(one["channel"], one["telling"], one["error"]) for one in told] == [
        ("ops", "reminder", None),
        ("ops", "opened", None),
        ("ops", "opened", "no response"),
    ]
    await api.ask("GET", f"{INCIDENTS}/9/deliveries", status=404)


async def test_an_incident_is_not_notified_until_there_is_a_channel(api):
    await fail(api, "first")
    found = await api.get(f"{INCIDENTS}/1")
    assert (found["channels"], found["told_at"], found["undeliverable"]) == ([], None, True)


async def test_the_filters_of_incidents_apply_together(store):
    desk = AlertDesk(store)
    sync = await desk.monitor("sync", reopen_within=0, tags=("shop",))
    await desk.monitor("mail", tags=("shop",))
    await desk.fail("sync", "mail")
    await desk.succeed("sync")
    await desk.fail("sync")
    for filters, numbers in (
        ({"subject": sync.id, "open": True}, [3]),
        ({"subject": sync.id, "open": False}, [1]),
        ({"subject": sync.id, "namespace": None}, [3, 1]),
        ({"subject": sync.id, "namespace": "other"}, []),
        ({"subject": sync.id, "severity": Severity.INFO}, []),
        ({"subject": "sync", "any_tags": ("shop",), "open": False}, [1]),
        ({"number": 1, "open": True}, []),
        ({"number": 2, "open": True}, [2]),
        ({"open": True, "namespace": "other"}, []),
        ({"any_tags": ("shop", "crm"), "limit": 2}, [3, 2]),
        ({"before": "nonsense"}, []),
    ):
        page = await store.list_incidents(IncidentQuery(**filters))
        assert [view.state.number for view in page.items] == numbers, filters


async def test_an_incident_that_just_fits_lists_each_subject_once(store):
    desk, names = AlertDesk(store), [f"shard-{number:02}" for number in range(MAX_LISTED_SUBJECTS)]
    for name in names:
        await desk.monitor(name, schedule=every(MINUTE))
    await desk.wait(2 * MINUTE)
    assert sorted((await desk.down())[1]) == names


@pytest.mark.parametrize("ref", ["9" * 19, "\N{ARABIC-INDIC DIGIT ONE}"])
async def test_a_number_that_no_incident_can_have_is_not_found(api, ref):
    await AlertDesk(api.store).fail("sync")
    await api.ask("GET", f"/api/v1/incidents/{ref}", status=404)


@pytest.mark.parametrize("action", ["acknowledge", "close"])
async def test_a_recovered_incident_cannot_be_changed(api, action):
    desk = AlertDesk(api.store)
    await desk.fail("sync")
    await desk.succeed("sync")
    await api.ask("POST", f"/api/v1/incidents/1/{action}", status=409)
