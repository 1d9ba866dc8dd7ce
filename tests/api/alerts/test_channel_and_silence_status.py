"""The status of channels and silences in their lists."""

from typing import Any

from tests.api.harness import Api
from tests.support.build import DAY, HOUR, MINUTE, NOW
from tests.support.tables import table
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.instant import format_instant
from tocsin.engine.maintenance.retention import MonitorRetention
from tocsin.store.port.alerts import Delivery

CHANNEL = {"kind": "webhook", "settings": {"url": "https://hooks.example/alerts"}}


async def test_a_channel_shows_its_last_delivery(api: Api) -> None:
    for name in ("ops", "quiet"):
        await api.ask("PUT", f"/api/v1/channels/{name}", status=201, json=CHANNEL)
    for minute, error in ((1, None), (2, "no response")):
        await api.store.add_delivery(
            Delivery(
                id=f"01990000-0000-7000-8000-00000000000{minute}", namespace="default",
                channel="ops", at=NOW + minute * MINUTE,
                notification_type=NotificationType.TEST, incident_id=None,
                incident_number=None, duration=5, error=error,
            )
        )  # fmt: skip
    ops, quiet = (await api.get("/api/v1/channels"))["items"]
    assert (ops["last_delivery"]["error"], ops["error"]) == ("no response", "no response")
    assert ops == await api.get("/api/v1/channels/ops")
    assert (quiet["last_delivery"], quiet["error"]) == (None, None)
    # What the server says of it is not taken back as a setting.
    problems = await api.problems("PUT", "/api/v1/channels/ops", json={**CHANNEL, "error": None})
    assert problems == [("error", "read_only")]


@table(
    ("given", "active", "until", "next_at"),
    {
        "without an end it lasts forever": ({}, True, None, None),
        "it is active until its end": ({"ends_at": NOW + HOUR}, True, NOW + HOUR, None),
        "an ended one never returns": ({"ends_at": NOW - HOUR}, False, None, None),
        "a future one shows its start": (
            {"starts_at": NOW + HOUR, "ends_at": NOW + DAY},
            False,
            None,
            NOW + HOUR,
        ),
        "a disabled one is off": ({"enabled": False, "ends_at": NOW + HOUR}, False, None, None),
    },
)
async def test_a_silence_shows_whether_it_is_active(
    api: Api, given: dict[str, Any], active: bool, until: int | None, next_at: int | None
) -> None:
    sent = {name: format_instant(at) if name != "enabled" else at for name, at in given.items()}
    await api.ask("PUT", "/api/v1/silences/quiet", status=201, json=sent)
    (found,) = (await api.get("/api/v1/silences"))["items"]
    assert (found["active"], found["until"], found["next_at"]) == (
        active,
        None if until is None else format_instant(until),
        None if next_at is None else format_instant(next_at),
    )


async def test_a_silence_that_recurs_says_when_in_words(api: Api) -> None:
    began = NOW - NOW % DAY
    api.clock.now = began + 23 * HOUR
    nights = {"recurring": {"cron": "0 22 * * *"}, "duration": "8h"}
    await api.ask("PUT", "/api/v1/silences/nights", status=201, json=nights)
    found = await api.get("/api/v1/silences/nights")
    assert found["recurring"]["description"].startswith("At 22:00 every day")
    assert found["until"] == format_instant(began + 30 * HOUR)
    assert found["next_at"] == format_instant(began + 46 * HOUR)
    api.clock.now = began + 12 * HOUR
    assert (await api.get("/api/v1/silences/nights"))["active"] is False


async def test_a_recurring_silence_is_not_next_before_it_starts(api):
    nights = {"recurring": {"cron": "0 22 * * *"}, "duration": "8h"}
    body = {**nights, "starts_at": "2098-01-01T12:00:00Z"}
    found = (await api.ask("PUT", "/api/v1/silences/nights", status=201, json=body)).json()
    assert (found["active"], found["next_at"]) == (False, "2098-01-01T22:00:00Z")


async def test_a_dry_run_returns_the_result_and_stores_nothing(api: Api) -> None:
    where, dry = "/api/v1/rules/loud", {"dry_run": "true"}
    made = (await api.ask("PUT", where, status=201, json={"failures": 2}, params=dry)).json()
    assert (made["failures"], made["version"]) == (2, 1)
    assert (await api.get("/api/v1/rules"))["items"] == []
    await api.ask("PUT", where, status=201, json={"failures": 2})
    same = (await api.ask("PUT", where, json={"failures": 2}, params=dry)).json()
    other = (await api.ask("PUT", where, json={"failures": 3}, params=dry)).json()
    assert (same["version"], other["version"], other["failures"]) == (1, 2, 3)
    assert (await api.get(where))["failures"] == 2


async def test_a_credential_that_would_change_gives_a_channel_its_next_version(api: Api) -> None:
    where, dry = "/api/v1/channels/ops", {"dry_run": "true"}
    body = {"kind": "slack", "settings": {"channel": "ops", "token": "xoxb-one"}}
    await api.ask("PUT", where, status=201, json=body)
    assert (await api.ask("PUT", where, json=body, params=dry)).json()["version"] == 1
    body["settings"] = {"channel": "ops", "token": "xoxb-two"}
    after = (await api.ask("PUT", where, json=body, params=dry)).json()
    assert (after["version"], after["settings"]["token"]) == (2, "***")


async def test_an_owner_keeps_what_its_files_define(api: Api) -> None:
    owns = {"jobs": {"nightly": "019b5144-0000-7abc-8def-0123456789ab"}}
    await api.ask("PUT", "/api/v1/owners/shop", status=201, json={"owns": owns})
    assert (await api.get("/api/v1/owners/shop"))["owns"] == owns
    problems = await api.problems("PUT", "/api/v1/owners/shop", json={"owns": {"keys": {}}})
    assert problems[0][0].startswith("owns")


async def test_a_silence_that_was_over_long_ago_is_forgotten(api: Api) -> None:
    for name, ends_at in (("old", NOW - 31 * DAY), ("new", NOW - 29 * DAY), ("lasting", None)):
        ends = {} if ends_at is None else {"ends_at": format_instant(ends_at)}
        await api.ask("PUT", f"/api/v1/silences/{name}", status=201, json=ends)
    retention = MonitorRetention(store=api.store, keep=30 * DAY, trusts=lambda _: True)
    await retention.step(NOW)
    found = (await api.get("/api/v1/silences"))["items"]
    assert [one["name"] for one in found] == ["lasting", "new"]


async def test_a_rule_names_only_channels_that_exist(api):
    rule = {"channels": ["opps"], "escalate": {"after": "5m", "channels": ["boss"]}}
    refused = (await api.ask("PUT", "/api/v1/rules/mistyped", json=rule, status=422)).json()
    assert [(one["field"], one["message"]) for one in refused["errors"]] == [
        ("channels", "there is no channel 'opps'; available: none yet"),
        ("escalate.channels", "there is no channel 'boss'; available: none yet"),
    ]
