"""The contract of scheduler monitoring systems, with clients that are sloppy or worse."""

from collections.abc import AsyncIterator
from dataclasses import replace
from typing import Any
from urllib.parse import quote

import httpx
import pytest
from msgspec import structs

from tests.api.access.callers import Guarded, guarded
from tests.api.harness import Api, make_api
from tests.support.build import HOUR, MINUTE, NOW, SECOND
from tests.support.monitors.monitors import Watching
from tests.support.store.stores import InMemory
from tocsin.api.app import create_api
from tocsin.api.auth.rate_limit_counters import RateCounters, parse_rate
from tocsin.domain.instant import format_instant
from tocsin.services.monitors import report_batching
from tocsin.services.monitors.lenient_parsing import read_timestamp
from tocsin.services.monitors.self_registration import RegisteredProgram
from tocsin.services.monitors.self_registration_fields import extract_schedule
from tocsin.store.port import Store
from tocsin.store.port.monitors import MonitorWithState

PREFIXES = ("/api/v1/schedulers", "/schedulers")
WHO = {"scheduler_id": "billing-7f3a", "service_name": "billing", "job_name": "invoices"}
FIELDS = {
    "scheduler_id",
    "service_name",
    "job_name",
    "status",
    "timestamp",
    "execution_time_ms",
    "error_message",
    "metadata",
    "last_heartbeat",
    "created_at",
    "updated_at",
    "owner_email",
    "alert_user_id",
}


@pytest.fixture(params=PREFIXES)
def prefix(request: pytest.FixtureRequest) -> str:
    """Both addresses that clients use."""
    return str(request.param)


@pytest.fixture
def one(prefix: str) -> str:
    """The address of the program."""
    return f"{prefix}/{WHO['scheduler_id']}"


async def register(api: Api, prefix: str = PREFIXES[0], **more: Any) -> dict[str, Any]:
    answer = await api.ask("POST", f"{prefix}/register", status=201, json={**WHO, **more})
    found: dict[str, Any] = answer.json()
    return found


async def tell(api: Api, one: str, status: str, **more: Any) -> dict[str, Any]:
    """Send a status as such clients do: with all that is known."""
    body = {**WHO, "status": status, "timestamp": format_instant(api.clock.now), **more}
    found: dict[str, Any] = (await api.ask("PUT", f"{one}/status", json=body)).json()
    return found


# --- each row -----------------------------------------------------------------------------------


async def test_a_program_registers_and_may_repeat_it(api: Api, prefix: str, one: str) -> None:
    first = await register(api, prefix, owner_email="ops@example.com", alert_user_id="U012AB3CD")
    assert set(first) == FIELDS
    assert first["status"] == "pending"
    assert (first["owner_email"], first["alert_user_id"]) == ("ops@example.com", "U012AB3CD")
    again = await register(api, prefix, owner_email="ops@example.com", alert_user_id="U012AB3CD")
    assert again == first
    changed = await register(api, prefix, owner_email="new@example.com", job_name="reminders")
    assert (changed["owner_email"], changed["job_name"]) == ("new@example.com", "reminders")
    assert len(await api.get(prefix)) == 1
    assert await api.get(one) == changed


async def test_registration_keeps_manual_edits(api: Api) -> None:
    await register(api, owner_email="ops@example.com")
    edited = {"owner": "db team", "schedule": {"cron": "0 0 * * *"}}
    await api.ask("PATCH", "/api/v1/monitors/billing-7f3a", json=edited)
    assert (await register(api, owner_email="ops@example.com"))["owner_email"] == "db team"


async def test_a_status_is_reported(api: Api, prefix: str, one: str) -> None:
    await register(api, prefix)
    for status in ("pending", "running", "completed", "pending", "running", "failed"):
        api.clock.now += SECOND
        told = await tell(api, one, status)
        assert told["status"] == status
        assert told["timestamp"] == format_instant(api.clock.now)
        assert await api.get(one) == told


async def test_a_status_carries_its_details(api: Api, one: str) -> None:
    await register(api)
    metadata = {"rows": 12, "by": {"region": ["eu"]}}
    done = await tell(api, one, "completed", execution_time_ms=5_200, metadata=metadata)
    assert (done["execution_time_ms"], done["metadata"]) == (5_200, metadata)
    assert done["error_message"] is None
    failed = await tell(api, one, "failed", error_message="disk full")
    assert failed["error_message"] == "disk full"


async def test_the_id_in_the_url_takes_precedence(api: Api, one: str) -> None:
    await register(api)
    assert (await tell(api, one, "running", scheduler_id="another"))["scheduler_id"] == (
        WHO["scheduler_id"]
    )


async def test_a_heartbeat_is_recorded(api: Api, prefix: str, one: str) -> None:
    await register(api, prefix)
    await tell(api, one, "running")
    api.clock.now += MINUTE
    beat = await api.ask("POST", f"{one}/heartbeat", json={"scheduler_id": WHO["scheduler_id"]})
    assert beat.json() == {
        "message": "Heartbeat received",
        "scheduler_id": WHO["scheduler_id"],
        "timestamp": format_instant(api.clock.now),
    }
    found = await api.get(one)
    assert (found["status"], found["last_heartbeat"]) == (
        "running",
        format_instant(api.clock.now),
    )


async def test_a_heartbeat_may_come_without_a_body(api: Api, one: str) -> None:
    await register(api)
    await api.ask("POST", f"{one}/heartbeat")


async def test_a_running_program_is_stale_after_ten_minutes_of_silence(api: Api, one: str) -> None:
    await register(api)
    await tell(api, one, "running")
    (run,) = (await api.get("/api/v1/monitors/billing-7f3a"))["runs"]
    due = await api.store.next_monitor_check()
    assert due is not None
    assert format_instant(due - 10 * MINUTE) == run["heard_at"]


async def test_the_history_is_a_bare_array_newest_first(api: Api, prefix: str, one: str) -> None:
    await register(api, prefix)
    for status in ("running", "failed", "running", "completed"):
        api.clock.now += SECOND
        await tell(api, one, status)
    found = await api.get(f"{one}/history")
    assert [entry["status"] for entry in found] == ["completed", "running", "failed", "running"]
    assert found[0]["timestamp"] == format_instant(api.clock.now)
    assert len(await api.get(f"{one}/history", limit=2)) == 2
    assert len(await api.get(f"{one}/history", limit=1_000_000, page="1")) == 4


async def test_the_list_is_a_bare_array_of_registered_programs_only(api: Api, prefix: str) -> None:
    await api.ask("POST", "/api/v1/monitors", status=201, json={"name": "by-hand"})
    assert await api.get(prefix) == []
    await register(api, prefix)
    await register(api, prefix, scheduler_id="other")
    found = await api.get(prefix)
    assert {each["scheduler_id"] for each in found} == {"billing-7f3a", "other"}
    assert all(set(each) == FIELDS for each in found)


async def test_an_unregistered_program_is_not_found(api: Api, one: str) -> None:
    body = {**WHO, "status": "running", "timestamp": format_instant(NOW)}
    await api.ask("PUT", f"{one}/status", status=404, json=body)
    await api.ask("POST", f"{one}/heartbeat", status=404)
    await api.ask("GET", one, status=404)
    await api.ask("GET", f"{one}/history", status=404)


# --- keys and limits ----------------------------------------------------------------------------


@pytest.fixture
async def keyed(store: Store) -> AsyncIterator[Guarded]:
    async with guarded(store) as made:
        yield made


async def test_a_key_that_may_only_ping_is_enough_to_report(keyed: Guarded, prefix: str) -> None:
    key = (await keyed.make(role="operator", actions=["ping"]))["key"]
    async with keyed.anonymous as client:
        client.headers["x-api-key"] = key
        assert (await client.post(f"{prefix}/register", json=WHO)).status_code == 201
        one = f"{prefix}/{WHO['scheduler_id']}"
        for status in ("running", "completed"):
            told = await client.put(f"{one}/status", json={**WHO, "status": status})
            assert told.status_code == 200
        assert (await client.post(f"{one}/heartbeat")).status_code == 200
        assert (await client.get(prefix)).status_code == 403
        client.headers["x-api-key"] = f"{key}x"
        assert (await client.post(f"{prefix}/register", json=WHO)).status_code == 401


@pytest.mark.slow
async def test_sixty_services_with_one_key_start_together() -> None:
    context = make_api(InMemory()).context
    rates = RateCounters()
    app = create_api(replace(context, rates=rates, rate=parse_rate("5/day")))
    transport = httpx.ASGITransport(app=app, client=("192.0.2.1", 1))
    headers = {"x-api-key": "tcs_shared"}
    async with httpx.AsyncClient(transport=transport, base_url="http://x", headers=headers) as all_:
        for number in range(60):
            who = {**WHO, "scheduler_id": f"service-{number}"}
            one = f"/schedulers/service-{number}"
            running = {**who, "status": "running"}
            assert (await all_.post("/schedulers/register", json=who)).status_code == 201
            assert (await all_.put(f"{one}/status", json=running)).status_code == 200
            assert (await all_.post(f"{one}/heartbeat", json=who)).status_code == 200
            path = f"/api/v1/monitors/service-{number}/reports"
            assert (await all_.post(path, json={"status": "succeeded"})).status_code == 202
        # Definitions are limited as ever.
        made = [await all_.post("/api/v1/monitors", json={"name": f"m-{n}"}) for n in range(6)]
        assert [one.status_code for one in made] == [201] * 5 + [429]
    await rates.close()


async def test_reports_are_rate_limited_per_program(
    api: Api, one: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(report_batching, "MAX_REPORTS_PER_MINUTE", 5)
    await register(api)
    for _ in range(report_batching.MAX_REPORTS_PER_MINUTE):
        assert (await api.client.post(f"{one}/heartbeat")).status_code == 200
    refused = await api.ask("POST", f"{one}/heartbeat", status=429)
    assert refused.headers["retry-after"] == "60"
    await api.ask("POST", "/schedulers/register", status=429, json=WHO)
    await register(api, scheduler_id="other")


# --- sloppy and hostile input -------------------------------------------------------------------


async def test_null_in_optional_fields_is_ignored(api: Api, one: str) -> None:
    made = await register(api, owner_email=None, alert_user_id=None, schedule=None, team=None)
    assert (made["owner_email"], made["alert_user_id"]) == (None, None)
    nothing = {"execution_time_ms": None, "error_message": None, "metadata": None, "host": None}
    assert (await tell(api, one, "completed", timestamp=None, **nothing))["status"] == "completed"


async def test_numbers_may_be_text_and_text_may_be_a_number(api: Api) -> None:
    await register(api, scheduler_id=42, job_name=7)
    one = "/schedulers/42"
    done = await tell(api, one, " Completed ", scheduler_id=42, execution_time_ms="5200")
    assert (done["status"], done["execution_time_ms"]) == ("completed", 5_200)
    failed = await tell(api, one, "FAILED", error_message={"code": 28, "text": "no space"})
    assert failed["error_message"] == '{"code":28,"text":"no space"}'


@pytest.mark.parametrize("lasted", [-1, "soon", True, [1], 1e300, "inf", "9" * 400])
async def test_an_invalid_duration_is_ignored(api: Api, one: str, lasted: Any) -> None:
    await register(api)
    assert (await tell(api, one, "completed", execution_time_ms=lasted))["status"] == "completed"


@pytest.mark.parametrize(
    "text",
    [
        "2026-01-05T11:59:30Z",
        "2026-01-05T11:59:30.000+00:00",
        "2026-01-05T18:59:30+0700",
        "2026-01-05T11:59:30",
        "2026-01-05 11:59:30.000000",
        "2026-01-05T18:59:30",
        "2026-01-05T06:29:30",
        1_767_614_370,
        1_767_614_370.0,
        "1767614370",
        1_767_614_370_000,
        "1767614370000000",
        1_767_614_370_000_000_000,
    ],
)
def test_times_are_read_in_every_form(text: object) -> None:
    noon = 1_767_614_400_000
    assert read_timestamp(text, noon) == noon - 30 * SECOND


@pytest.mark.parametrize("text", [None, "", "now", 0, "0", -5, True, {}, "0001-01-01T00:00:00", 17])
def test_an_invalid_time_counts_as_now(text: object) -> None:
    assert read_timestamp(text, NOW) is None


async def test_a_clock_without_a_zone_raises_no_alarm(api: Api, one: str) -> None:
    await register(api, schedule={"every": "1h"})
    for _ in range(3):
        api.clock.now += HOUR
        west = format_instant(api.clock.now - 5 * HOUR).removesuffix("Z")
        await tell(api, one, "completed", timestamp=west)
        assert (await api.get("/api/v1/monitors/billing-7f3a"))["health"] == "up"


@pytest.mark.parametrize(
    ("body", "field"),
    [
        ({}, "scheduler_id"),
        ({**WHO, "service_name": None}, "service_name"),
        ({**WHO, "job_name": " "}, "job_name"),
        ({**WHO, "job_name": {"a": 1}}, "job_name"),
        ({**WHO, "scheduler_id": "x" * 201}, "scheduler_id"),
        ([], ""),
    ],
)
async def test_a_registration_without_what_it_needs_names_the_field(
    api: Api, body: object, field: str
) -> None:
    problems = await api.problems("POST", "/schedulers/register", json=body)
    assert problems[0][0] == field
    assert await api.get("/schedulers") == []


@pytest.mark.parametrize("status", [None, "", "done", 1, ["running"]])
async def test_an_unknown_status_is_refused(api: Api, one: str, status: object) -> None:
    await register(api)
    body = {**WHO, "status": status}
    assert await api.problems("PUT", f"{one}/status", json=body) == [("status", "not_one_of")]
    assert await api.get(f"{one}/history") == []


@pytest.mark.slow(except_for=["/schedulers-%2F"])
@pytest.mark.parametrize(
    "name", ["team/billing", "Ünï çode?", "a b#c", "../etc", "%2F", "<script>"]
)
async def test_an_id_may_be_any_text(api: Api, prefix: str, name: str) -> None:
    await register(api, prefix, scheduler_id=name)
    one = f"{prefix}/{quote(name, safe='')}"
    assert (await tell(api, one, "running"))["scheduler_id"] == name
    assert (await api.ask("POST", f"{one}/heartbeat")).json()["scheduler_id"] == name
    assert len(await api.get(f"{one}/history")) == 2
    assert (await api.get(one))["scheduler_id"] == name


async def test_ids_that_look_alike_are_programs_of_their_own(api: Api) -> None:
    for name in ("Billing", "billing", "billing!"):
        await register(api, scheduler_id=name)
    names = {one["name"] for one in (await api.get("/api/v1/monitors"))["items"]}
    assert names == {"billing", "billing-2", "billing-3"}


@pytest.mark.parametrize(
    ("schedule", "zone"),
    [
        ("0 2 * * *", "Europe/Riga"),
        ({"cron": "0 2 * * *"}, "Europe/Riga"),
        ({"cron": "0 2 * * *", "timezone": "Asia/Tokyo"}, "Asia/Tokyo"),
    ],
)
async def test_the_time_zone_applies_to_a_schedule_without_its_own(api, schedule, zone):
    program = {**WHO, "schedule": schedule, "timezone": "Europe/Riga"}
    await api.ask("POST", "/schedulers/register", status=201, json=program)
    assert (await api.get("/api/v1/monitors/billing-7f3a"))["schedule"]["timezone"] == zone


async def test_a_ping_key_does_not_read_the_program_of_another_key(keyed):
    own, other = [
        await keyed.of(name=name, role="operator", actions=["ping"]) for name in ("own", "other")
    ]
    path = f"/schedulers/{WHO['scheduler_id']}/status"
    contacts = {"owner_email": "private@example.com", "alert_user_id": "private"}
    failure = {"status": "failed", "error_message": "private", "metadata": {"private": 1}}
    await own.post("/schedulers/register", json=WHO | contacts)
    assert (await own.put(path, json=failure)).json().items() >= (contacts | failure).items()
    for response in (
        await other.post("/schedulers/register", json=WHO),
        await other.put(path, json={"status": "pending"}),
    ):
        assert response.json().keys() >= FIELDS
        assert "private" not in response.text


async def test_another_ping_key_gets_back_what_it_sent(keyed):
    old, new = [
        await keyed.of(name=name, role="operator", actions=["ping"]) for name in ("old", "new")
    ]
    await old.post("/schedulers/register", json=WHO)
    failure = {"status": "failed", "error_message": "disk full", "metadata": {"rows": 1}}
    response = await new.put(f"/schedulers/{WHO['scheduler_id']}/status", json=failure)
    assert response.json().items() >= failure.items()


async def test_a_ping_key_still_reads_a_program_that_version_0_1_registered(keyed, monkeypatch):
    key = await keyed.of(name="own", role="operator", actions=["ping"])
    add = keyed.api.store.add_monitor

    async def add_without_creator(record, **options):
        state = structs.replace(record.state, defined_by=None)
        await add(MonitorWithState(monitor=record.monitor, state=state), **options)

    monkeypatch.setattr(keyed.api.store, "add_monitor", add_without_creator)
    await key.post("/schedulers/register", json={**WHO, "owner_email": "ops@example.com"})
    assert (await keyed.api.context.services.monitors.get("billing-7f3a")).state.defined_by is None
    response = await key.put("/schedulers/billing-7f3a/status", json={"status": "running"})
    assert response.json()["owner_email"] == "ops@example.com"


# --- fields without an effect -------------------------------------------------------------------

NIGHTLY = "0 2 * * *"


@pytest.mark.parametrize(
    ("sent", "ignored"),
    [
        ({"owner_email": " a@a.test", "alert_user_id": 7, "team": None}, None),
        ({"cron_expression": NIGHTLY, "timezone": "Europe/Riga"}, None),
        ({"schedule": {"every": "60m"}}, None),
        ({"team": "billing", "metadata": {"a": 1}}, ["metadata", "team"]),
        ({"owner_email": "x" * 201}, ["owner_email"]),
        ({"schedule": NIGHTLY, "cron": "0 3 * * *"}, ["cron"]),
        ({"schedule": 3_600}, ["schedule"]),
        ({"timezone": "Europe/Riga"}, ["timezone"]),
        ({"schedule": {"cron": NIGHTLY, "timezone": "UTC"}, "timezone": "CET"}, ["timezone"]),
        ({"schedule": {"cron": NIGHTLY}, "timezone": "Local"}, ["timezone"]),
        ({"schedule": {"cron": NIGHTLY}, "timezone": 2}, ["timezone"]),
    ],
)
async def test_a_registration_names_the_fields_without_an_effect(api, sent, ignored):
    for _ in ("first", "repeated"):
        assert (await register(api, **sent)).get("ignored_fields") == ignored
        api.clock.now += MINUTE
    assert set(await api.get("/schedulers/billing-7f3a")) == FIELDS


async def test_a_registration_names_the_fields_that_an_edit_overrides(api):
    sent = {"owner_email": "ops@example.com", "alert_user_id": "U1", "schedule": NIGHTLY}
    await register(api, **sent)
    edited = {"owner": "db team", "schedule": {"cron": "0 0 * * *"}}
    await api.ask("PATCH", "/api/v1/monitors/billing-7f3a", json=edited)
    assert (await register(api, **sent))["ignored_fields"] == ["owner_email", "schedule"]


@pytest.mark.parametrize(
    ("sent", "ignored"),
    [
        ({"execution_time_ms": 0, "error_message": "", "metadata": {}, "host": None}, None),
        ({"metadata": "x" * 16_382}, None),
        ({"metadata": "x" * 16_383}, ["metadata"]),
        ({"timestamp": "now", "execution_time_ms": -1}, ["execution_time_ms", "timestamp"]),
        ({"scheduler_id": "other", "job_name": "other"}, ["job_name", "scheduler_id"]),
        ({"host": "web1", "schedule": "every day"}, ["host", "schedule"]),
    ],
)
async def test_a_status_names_the_fields_without_an_effect(api, sent, ignored):
    await register(api)
    told = await tell(api, "/schedulers/billing-7f3a", "completed", **sent)
    assert (told["status"], told.get("ignored_fields")) == ("completed", ignored)


async def test_a_heartbeat_names_the_fields_without_an_effect(api, one):
    await register(api)
    beat = await api.ask("POST", f"{one}/heartbeat", json={**WHO, "status": "failed"})
    assert beat.json()["ignored_fields"] == ["status"]
    assert "ignored_fields" not in (await api.ask("POST", f"{one}/heartbeat", json=[1])).json()


async def test_an_unknown_query_parameter_gets_a_warning(api, prefix, one):
    await register(api)
    assert "tocsin-warning" not in (await api.ask("GET", f"{one}/history?limit=1")).headers
    for path, valid in ((prefix, "namespace"), (f"{one}/history", "limit, namespace")):
        warning = (await api.ask("GET", f"{path}?page=2")).headers["tocsin-warning"]
        assert warning.endswith(f"valid parameters are {valid}")


async def test_a_report_names_the_parts_of_its_definition_that_an_edit_overrides(api):
    async def report(**definition):
        body = {"status": "succeeded", "monitor": {"schedule": {"every": "60m"}, **definition}}
        response = await api.ask("POST", "/api/v1/monitors/m/reports", status=202, json=body)
        api.clock.now += MINUTE
        return response.json().get("ignored_fields")

    assert await report(grace="5m") is None
    await api.ask("PATCH", "/api/v1/monitors/m", json={"grace": "10m"})
    assert await report(grace="600s") is None
    assert await report(grace="5m", slug="other") == ["monitor.grace", "monitor.slug"]
    assert await report(grace="soon") == ["monitor.grace"]


def test_a_program_is_running_even_if_an_earlier_run_has_died():
    watching = Watching(longest_run=MINUTE).start(NOW, "a").look(NOW + HOUR).start(NOW + HOUR, "b")
    assert RegisteredProgram(monitor=watching.monitor, state=watching.state).status == "running"


@pytest.mark.parametrize(("sent", "shown"), [(NOW - MINUTE, NOW - MINUTE), (NOW + HOUR, NOW)])
def test_a_programs_own_timestamp_is_shown_unless_it_is_in_the_future(sent, shown):
    watching = Watching().succeed(NOW, client_time=sent)
    assert RegisteredProgram(monitor=watching.monitor, state=watching.state).timestamp == shown


def test_a_blank_schedule_does_not_hide_another_field():
    assert extract_schedule({"schedule": " ", "cron": "@daily"}, NOW)[0] == "cron"


@pytest.mark.parametrize(
    ("scheduler_id", "is_accepted"),
    [("x" * 200, True), ("x" * 201, False), (True, False)],
    ids=["longest", "too long", "boolean"],
)
async def test_an_id_is_a_text_of_up_to_200_characters(api, scheduler_id, is_accepted):
    response = await api.client.post(
        "/schedulers/register", json=WHO | {"scheduler_id": scheduler_id}
    )
    assert (response.is_success, response.is_client_error) == (is_accepted, not is_accepted)
