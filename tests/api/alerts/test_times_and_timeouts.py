"""An alert's time zone, the last success before a miss, and what timeouts mean."""

import pytest

from tests.support import build
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.alerts.alerts import notice, subject
from tocsin.channels.alert_body import body_text
from tocsin.channels.texts import format_footer, get_timezone
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.executions.after_attempt import settle_attempt
from tocsin.domain.executions.model import ErrorKind, Timings
from tocsin.domain.instant import DAY, HOUR, MINUTE

TOKYO = {"cron": "1 9 * * *", "timezone": "Asia/Tokyo"}
"""A minute after the tests' clock begins."""


async def deliver(api, desk):
    desk.clock.pass_by(api.clock.now - desk.clock.now())
    await desk.wait(5_000)
    return desk.channels.news[-1].notice


@pytest.mark.parametrize("kind", ["job", "monitor"])
async def test_a_miss_shows_the_last_success_in_the_subjects_zone(api, kind):
    desk = await AlertDesk(api.store).open()
    if kind == "job":
        await api.create(schedule=TOKYO, misfire={"policy": "skip"})
    else:
        await api.client.put("/api/v1/monitors/backup", json={"schedule": TOKYO, "grace": "1m"})
    api.clock.now += MINUTE
    await api.run()
    if kind == "monitor":
        await api.client.post("/api/v1/monitors/backup/reports", json={"status": "succeeded"})
    api.clock.now += DAY + HOUR
    await api.run()
    alert = await deliver(api, desk)
    assert body_text(alert).splitlines()[:2] == [
        "Missed the run of Fri 09:01",
        "Last success: Thu 09:01",
    ]
    assert format_footer(alert).endswith("times in Asia/Tokyo")


@pytest.mark.parametrize("zones", [[None], ["Asia/Tokyo", "Europe/Berlin"]])
def test_without_one_zone_of_its_subjects_an_alert_has_the_servers(zones):
    subjects = (subject(timezone=zone) for zone in zones)
    assert (
        get_timezone(notice(NotificationType.OPENED, *subjects, timezone="Asia/Dubai"))
        == "Asia/Dubai"
    )


@pytest.mark.parametrize(
    ("results", "hint"),
    [
        (
            ["slow"] * 3,
            "3 times, and each call may have worked. If it needs longer, raise the job's "
            "timeout. If a "
            "repeat is not safe, remove timeout from the job's retry conditions (retry.on).",
        ),
        (["unsent", "slow", "unsent"], "once, and that call may have worked."),
        (["slow", "slow", 503], "3 times, and 2 of them may have worked."),
        (
            [504] * 3,
            "3 times, and each call may have worked. If it needs longer, raise the proxy's",
        ),
        ([502, 503, 503], "3 times, and 1 of them may have worked."),
        (["unsent", 503, "unsent"], ""),
    ],
)
async def test_an_alert_after_timeouts_counts_the_calls_that_may_have_worked(api, results, hint):
    desk = await AlertDesk(api.store).open()
    await api.create(schedule=TOKYO, retry=build.QUICK_RETRIES)
    for number, result in enumerate(results, 1):
        api.clock.now += MINUTE
        [claim] = await api.claim()
        status = result if isinstance(result, int) else None
        kind = ErrorKind.HTTP_STATUS if status else ErrorKind.TIMEOUT
        attempt = build.attempt(number, error_kind=kind, http_status=status, timings=Timings())
        await api.record(
            settle_attempt(
                claim.execution,
                attempt,
                claim.job.spec,
                now=api.clock.now,
                request_written=result != "unsent",
            )
        )
    said = body_text(await deliver(api, desk)).partition("Hint: The target was called ")[2]
    assert said.startswith(hint) if hint else not said
