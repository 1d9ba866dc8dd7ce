"""Requests in the form of Sentry's SDKs for PHP, Ruby and Elixir, written from their sources.

The real SDKs for Node.js and Python run in ``tests/project/manual/test_sentry.py``.
"""

import gzip
import json
from datetime import UTC, datetime

import pytest
from cronsim import CronSim

from tests.api.access.callers import guarded
from tests.support.build import MINUTE
from tests.support.tables import table

RUN = "5f0c1e7a9b3d4c62a8e4d17b06c93f21"
TRACE = {"trace": {"trace_id": "a" * 32, "span_id": "b" * 16}}


def lines(*objects):
    return "\n".join(json.dumps(one, separators=(",", ":")) for one in objects).encode()


def laravel(status, schedule, zone=None):
    """Has null for all that is unset, no length and no final newline, and is always compressed."""
    unset = ("checkin_margin", "max_runtime", "failure_issue_threshold", "recovery_threshold")
    check_in = {
        "check_in_id": RUN,
        "monitor_slug": "scheduled_artisan-send-invoices",
        "status": status,
        "duration": None,
        "release": None,
        "environment": "production",
        "monitor_config": {"schedule": schedule, "timezone": zone, **dict.fromkeys(unset)},
        "contexts": TRACE,
    }
    item = {"type": "check_in", "content_type": "application/json"}
    headers = {"Content-Type": "application/x-sentry-envelope", "Content-Encoding": "gzip"}
    return gzip.compress(lines({"event_id": "c" * 32}, item, check_in)), headers


def sidekiq(status, schedule, zone=None):
    """Is a whole event, may have a client report after it, and names an empty encoding."""
    check_in = {
        "event_id": "c" * 32,
        "type": "check_in",
        "level": "error",
        "platform": "ruby",
        "environment": "production",
        "contexts": TRACE,
        "check_in_id": RUN,
        "monitor_slug": "billing-invoice_job",
        "status": status,
        "monitor_config": {"schedule": schedule} | ({"timezone": zone} if zone else {}),
    } | ({} if status == "in_progress" else {"duration": 2})
    item = {"type": "check_in", "content_type": "application/json"}
    report = {"type": "client_report"}, {"discarded_events": []}
    headers = {"Content-Type": "application/x-sentry-envelope", "Content-Encoding": ""}
    return lines({"event_id": "c" * 32}, item, check_in, *report) + b"\n", headers


def oban(status, schedule, zone=None):
    """Has a length and no content type, and calls production by Mix's name."""
    check_in = {
        "check_in_id": RUN,
        "monitor_slug": "shop-workers-invoices",
        "status": status,
        "duration": None if status == "in_progress" else 0.25,
        "release": None,
        "environment": "prod",
        "monitor_config": {"schedule": schedule} | ({"timezone": zone} if zone else {}),
        "contexts": {},
    }
    item = {"type": "check_in", "length": len(lines(check_in))}
    return lines({"event_id": "c" * 32}, item, check_in) + b"\n", {}


def crontab(value):
    return {"type": "crontab", "value": value}


def interval(value, unit):
    return {"type": "interval", "value": value, "unit": unit}


@pytest.fixture
async def send(store):
    """Sends a check-in a minute after the last, and returns the only monitor."""
    async with guarded(store) as gate:
        key = (await gate.make(name="shop", role="operator", actions=["ping"]))["key"]
        auth = {"X-Sentry-Auth": f"Sentry sentry_version=7, sentry_client=sdk/1, sentry_key={key}"}

        async def send(body, headers):
            gate.api.clock.now += MINUTE
            response = await gate.anonymous.post(
                "/api/1/envelope/", content=body, headers=headers | auth
            )
            # The SDK for Elixir resends unless it gets exactly 200 and a JSON object.
            assert (response.status_code, type(response.json())) == (200, dict), response.text
            [monitor] = (await gate.api.get("/api/v1/monitors"))["items"]
            return monitor

        yield send


@pytest.mark.parametrize(
    ("sdk", "name"),
    [
        (laravel, "shop-scheduled_artisan-send-invoices"),
        (sidekiq, "shop-billing-invoice_job"),
        (oban, "shop-shop-workers-invoices"),
    ],
)
@pytest.mark.parametrize(("result", "health"), [("ok", "up"), ("error", "down")])
async def test_a_run_creates_its_monitor_and_sets_its_health(send, sdk, name, result, health):
    settings = crontab("0 3 * * *"), "Europe/Berlin"
    monitor = await send(*sdk("in_progress", *settings))
    assert (monitor["name"], len(monitor["runs"])) == (name, 1)
    schedule = monitor["schedule"]
    assert (schedule["cron"], schedule["timezone"]) == ("0 3 * * *", "Europe/Berlin")
    assert (monitor["grace"], monitor["longest_run"], monitor["failures"]) == (None, None, 1)
    monitor = await send(*sdk(result, *settings))
    assert (monitor["health"], monitor["runs"]) == (health, [])


@pytest.mark.parametrize(
    ("sdk", "sent", "wanted"),
    [
        (laravel, crontab("*/5 * * * *"), {"cron": "*/5 * * * *", "timezone": "UTC"}),
        (sidekiq, crontab("0 5 * * * Asia/Tokyo"), {"cron": "0 5 * * *", "timezone": "Asia/Tokyo"}),
        (sidekiq, interval(45, "minute"), {"every": "45m"}),
        (sidekiq, interval(0, "minute"), {"every": "1m"}),
        (oban, interval(1, "month"), {"every": "31d"}),
    ],
)
async def test_each_form_of_a_schedule_is_understood(send, sdk, sent, wanted):
    schedule = (await send(*sdk("in_progress", sent)))["schedule"]
    assert {field: schedule[field] for field in wanted} == wanted


@table(
    ("value", "zone", "cron", "timezone"),
    {
        "a sixth field sent as the zone is put back": ("0 30 4 * *", "*", "0 30 4 * * *", "UTC"),
        "weekdays sent as the zone are put back": ("0 0 9 * *", "1-5", "0 0 9 * * 1-5", "UTC"),
        "a day's name is no zone": ("0 0 9 * *", "monday", "0 0 9 * * MON", "UTC"),
        "a real zone is kept": ("0 30 4 * * *", "Europe/Oslo", "0 30 4 * * *", "Europe/Oslo"),
        "plain cron is kept": ("0 9 * * mon", None, "0 9 * * mon", "UTC"),
        "full names are shortened": (
            "0 9 * march,april Monday-Friday",
            None,
            "0 9 * MAR,APR MON-FRI",
            "UTC",
        ),
        "last means the month's last day": ("0 9 last * *", None, "0 9 L * *", "UTC"),
        "a range across midnight is split": ("0 22-4 * * *", None, "0 22-23,0-4 * * *", "UTC"),
        "an offset becomes a fixed zone": ("0 9 * * *", "+02:00", "0 9 * * *", "Etc/GMT-2"),
        "an offset may follow UTC": ("0 9 * * *", "UTC-05:00", "0 9 * * *", "Etc/GMT+5"),
        "half an hour needs a named zone": ("0 9 * * * +0530", None, "0 9 * * *", "Asia/Kolkata"),
    },
)
async def test_the_schedules_of_fugit_are_understood(send, value, zone, cron, timezone):
    schedule = (await send(*sidekiq("in_progress", crontab(value), zone)))["schedule"]
    assert (schedule["cron"], schedule["timezone"]) == (cron, timezone)


@pytest.mark.slow
@pytest.mark.parametrize(
    "fields",
    [
        {"day_of_week": [1, 3, 5]},
        {"day_of_week": "monday,thursday", "hour": (6, 18)},
        {"day_of_week": "sat-mon", "hour": "22-2"},
        {"hour": range(8, 18, 3), "minute": {15, 45}},
        {"day_of_month": (1,), "month_of_year": "january,july"},
    ],
    ids=str,
)
async def test_a_monitor_expects_the_times_at_which_celery_runs(send, fields):
    from celery import Celery, schedules
    from sentry_sdk.integrations.celery.beat import _get_monitor_config

    theirs = schedules.crontab(**{"minute": 0, "hour": 7, **fields}, app=Celery())
    config = _get_monitor_config(theirs, theirs.app, "task")
    monitor = await send(*oban("in_progress", config["schedule"], config["timezone"]))
    ours = CronSim(monitor["schedule"]["cron"], datetime(2027, 1, 1, tzinfo=UTC))
    assert (ours.minutes, ours.hours) == (theirs.minute, theirs.hour)
    assert (ours.days, ours.months) == (theirs.day_of_month, theirs.month_of_year)
    assert {day % 7 for day in ours.weekdays} == theirs.day_of_week


async def test_a_retry_of_oban_ends_the_alert_although_it_has_the_id_of_the_failed_attempt(send):
    statuses = ("in_progress", "error", "in_progress", "ok")
    monitors = [await send(*oban(status, crontab("0 3 * * *"))) for status in statuses]
    assert [monitor["health"] for monitor in monitors[1:]] == ["down", "down", "up"]
