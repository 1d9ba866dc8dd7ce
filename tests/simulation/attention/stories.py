"""Stories that end on a Monday morning, and what a person then expects to be shown.

Work is due at 02:00 on the first day, a Tuesday, and then not before next month.
"""

import asyncio
from dataclasses import dataclass, field

from tests.support.stories.clock import DAY, to_rfc3339

MONDAY = 13
"""The day on which the stories end."""

MONTHLY = "0 2 12 * *"
GREEN = "All systems operational"


@dataclass
class Story:
    tell: object
    level: str
    headline: str
    rows: list = field(default_factory=list)
    """The title of each row of the list."""
    labels: dict = field(default_factory=dict)
    """By `jobs/NAME` or `monitors/NAME`, its health in the API, its label and its short reason."""
    summary: list = field(default_factory=list)
    """For each line of Monday's summary, texts that it has."""
    detail: str = ""
    """A text below the headline."""
    page: str = "Everything works"
    """The headline of the public status page, which shows only monitors."""
    badge: str = "up"
    """What the badges without a word for unknown say about ``backup`` and about all monitors."""


STORIES = {}


def story(level, headline, **expected):
    def register(tell):
        if level != "ok" and "rows" not in expected:
            expected["rows"] = [headline]
        STORIES[tell.__name__] = Story(tell, level, headline, **expected)

    return register


async def play(site, name):
    """Tell a story, and go to the minute after Monday's summary."""
    await site.api("PUT", "/monitors/other", {})
    await site.api("POST", "/monitors/other/reports", {"status": "succeeded"})
    await STORIES[name].tell(site)
    await site.go(MONDAY, 8, stay=30)


async def run_job(site, name="bill", status=500, cron=MONTHLY, **fields):
    await site.add_job(name, cron, **{"track": "latest"} | fields)
    site.status = status
    await site.go(0, 2, stay=30)
    site.status = 200


async def run_monitor(site, status="failed", **fields):
    await site.api("PUT", "/monitors/backup", {"schedule": {"cron": MONTHLY}, **fields})
    await site.go(0, 2, stay=1)
    await report(site, status)


async def report(site, status, name="backup", **fields):
    error = {"error": "disk full"} if status == "failed" else {}
    await site.api("POST", f"/monitors/{name}/reports", {"status": status, **error, **fields})
    await asyncio.sleep(2)


async def pause_and_resume(site, path):
    await site.api("POST", f"{path}/pause")
    await asyncio.sleep(5)
    await site.api("POST", f"{path}/resume")
    await asyncio.sleep(100)


FAILED = ("down", "Down", "The last run failed")
PAUSED = ("paused", "Paused", None)
ONE_DOWN = {"page": "1 of 2 is down", "badge": "down"}
ONE_UNKNOWN = {"page": "1 of 2 is unknown", "badge": "late"}


@story("ok", GREEN, labels={"jobs/bill": ("up", "Up", None)})
async def a_job_succeeds(site):
    await run_job(site, status=200)


@story(
    "critical",
    "bill is failing",
    labels={"jobs/bill": FAILED},
    summary=[["bill: failed", "HTTP 500", "(incident 1)"]],
)
async def a_job_fails(site):
    await run_job(site)


@story(
    "critical",
    "bill is failing",
    labels={"jobs/bill": FAILED},
    summary=[["bill: failed since Tue 12 Jan 02:00", "HTTP 500"]],
)
async def a_failed_job_is_paused_and_resumed(site):
    await run_job(site)
    await pause_and_resume(site, "/jobs/bill")


@story("warning", "bill is down", rows=[], labels={"jobs/bill": FAILED})
async def a_failed_jobs_incident_is_closed(site):
    await run_job(site)
    await site.api("POST", "/incidents/1/close")
    await pause_and_resume(site, "/jobs/bill")


@story("warning", "bill is down", rows=[], labels={"jobs/bill": FAILED})
async def a_rule_tolerates_a_jobs_failure(site):
    await site.api("PUT", "/rules/calm", {"failures": 3})
    await run_job(site)


@story("warning", "bill is failing", labels={"jobs/bill": FAILED}, detail="Acknowledged.")
async def a_jobs_failure_is_acknowledged(site):
    await run_job(site)
    await site.go(MONDAY, 7)
    await site.api("POST", "/incidents/1/acknowledge")


@story(
    "critical",
    "bill is failing",
    labels={"jobs/bill": FAILED},
    summary=[["bill: failed", "1 run listed as undone work"]],
)
async def a_tracked_job_fails(site):
    await run_job(site, track="every")


@story(
    "critical",
    "bill is failing",
    labels={"jobs/bill": FAILED},
    summary=[["bill: failed", "1 run listed as undone work"]],
)
async def a_failed_tracked_job_is_paused_and_resumed(site):
    await run_job(site, track="every")
    await pause_and_resume(site, "/jobs/bill")


@story(
    "warning",
    "bill has 1 run undone",
    labels={"jobs/bill": ("late", "1 run undone", "1 run undone")},
    summary=[["bill: 1 run listed as undone work"]],
)
async def a_tracked_job_fails_once_and_then_succeeds(site):
    await run_job(site, cron="0 2 12,13 * *", track="every")
    await site.go(1, 2, stay=30)


@story(
    "warning",
    "refund has 1 run undone",
    labels={"jobs/refund": ("ended", "1 run undone", "1 run undone")},
    summary=[["refund: 1 run listed as undone work"]],
)
async def a_refund_fails(site):
    await run_job(site, "refund", schedule={"at": to_rfc3339(2 * 3_600)}, track="every")
    await site.go(2, 2)


async def run_chain(site):
    await site.add_job("extract", MONTHLY, track="every")
    await site.add_job("load", MONTHLY, after=["extract"], track="every")
    site.status = 500
    await site.go(0, 2, stay=90)


WAITING = {
    "jobs/extract": FAILED,
    "jobs/load": ("late", "Waiting for extract", "Waiting for extract"),
}


@story(
    "critical",
    "extract is failing",
    labels=WAITING,
    summary=[["extract: failed", "load waits for it"]],
)
async def a_job_waits_for_a_failed_parent(site):
    await run_chain(site)


@story(
    "critical",
    "extract is failing",
    labels=WAITING,
    summary=[["extract: failed", "load waits for it"]],
)
async def the_failed_parent_is_paused_and_resumed(site):
    await run_chain(site)
    await pause_and_resume(site, "/jobs/extract")


@story(
    "ok",
    GREEN,
    rows=["1 paused for over a week: bill"],
    labels={"jobs/bill": ("paused", "Paused", "The last run failed")},
    summary=[["1 paused for over a week: bill"]],
    detail="1 job paused",
)
async def a_failing_job_is_paused_and_forgotten(site):
    await run_job(site)
    await site.api("POST", "/jobs/bill/pause")


@story("ok", GREEN, labels={"jobs/bill": PAUSED}, detail="1 job paused")
async def a_job_is_paused_until_next_week(site):
    await run_job(site, status=200)
    await site.api("POST", "/jobs/bill/pause", {"until": to_rfc3339((MONDAY + 7) * DAY)})


@story("ok", GREEN, labels={"jobs/bill": PAUSED}, detail="1 job paused")
async def a_job_that_never_ran_is_paused(site):
    await site.add_job("bill", MONTHLY)
    await site.api("POST", "/jobs/bill/pause")


@story(
    "warning",
    "bill is failing",
    rows=["bill is failing", "1 paused for over a week: the silence move"],
    labels={"jobs/bill": FAILED},
    summary=[["1 paused for over a week: the silence move"]],
)
async def a_silence_of_everything_is_forgotten(site):
    await site.api("PUT", "/silences/move", {"ends_at": to_rfc3339(90 * DAY)})
    await run_job(site)


@story(
    "critical",
    "backup is failing",
    labels={"monitors/backup": FAILED},
    summary=[["backup: failed", "disk full", "(incident 1)"]],
    **ONE_DOWN,
)
async def a_monitor_fails(site):
    await run_monitor(site)


@story(
    "critical",
    "backup missed a run",
    labels={"monitors/backup": ("down", "Down", "Missed a run")},
    summary=[["backup: missed"]],
    **ONE_DOWN,
)
async def a_monitor_misses_a_run(site):
    await run_monitor(site, "succeeded", schedule={"cron": "0 2 12,13 * *"}, grace="1m")
    await site.go(1, 2, stay=130)


@story("warning", "backup is down", rows=[], labels={"monitors/backup": FAILED}, **ONE_DOWN)
async def a_failed_monitors_incident_is_closed(site):
    await run_monitor(site)
    await site.api("POST", "/incidents/1/close")


@story("warning", "backup is down", rows=[], labels={"monitors/backup": FAILED}, **ONE_DOWN)
async def a_rule_tolerates_a_monitors_failure(site):
    await site.api("PUT", "/rules/calm", {"failures": 3})
    await run_monitor(site)


@story(
    "critical",
    "backup is failing",
    labels={"monitors/backup": FAILED},
    summary=[["backup: failed", "disk full"]],
    **ONE_DOWN,
)
async def the_incident_of_a_one_off_monitor_expires(site):
    await run_monitor(site, schedule={"at": to_rfc3339(2 * 3_600)})
    await site.go(2, 2)


@story(
    "critical",
    "backup is failing",
    labels={"monitors/backup": ("unknown", "Unknown", "The last run failed")},
    summary=[["backup: failed since Tue 12 Jan 02:00", "disk full"]],
    **ONE_UNKNOWN,
)
async def a_failed_monitor_is_paused_and_resumed(site):
    await run_monitor(site)
    await pause_and_resume(site, "/monitors/backup")


@story(
    "ok",
    GREEN,
    rows=["1 paused for over a week: backup"],
    labels={"monitors/backup": ("paused", "Paused", "Reported a failure")},
    summary=[["1 paused for over a week: backup"]],
    detail="1 monitor paused",
    page="1 of 2 is paused after a failure",
)
async def a_paused_monitor_reports_a_failure(site):
    await run_monitor(site, "succeeded")
    await site.api("POST", "/monitors/backup/pause")
    await report(site, "failed")


@story("ok", GREEN, labels={"monitors/backup": PAUSED}, detail="1 monitor paused")
async def a_monitors_pause_is_intended(site):
    await run_monitor(site)
    await site.api("POST", "/monitors/backup/pause")
    await report(site, "succeeded")
    await site.go(8, 12)
    await site.api("POST", "/pauses:confirm", {"all": True})


@story(
    "warning",
    "Unusual result of backup",
    labels={"monitors/backup": ("up", "Unusual result", "Unusual result")},
    summary=[["Unusual result of backup", "rows is 0"]],
)
async def a_monitor_reports_an_unusual_number(site):
    await site.api("PUT", "/monitors/backup", {"usual": ["rows"]})
    for day in range(11):
        await site.go(day, 2, stay=1)
        await report(site, "succeeded", message=f"rows={0 if day == 10 else 300 + day % 3}")
    await asyncio.sleep(40)


@story(
    "warning",
    "backup has an unknown result",
    rows=[],
    labels={"monitors/backup": ("unknown", "Unknown", "Waiting for the next report")},
    **ONE_UNKNOWN,
)
async def a_failed_monitor_succeeds_during_its_pause(site):
    await run_monitor(site)
    await site.api("POST", "/monitors/backup/pause")
    await report(site, "succeeded")
    await site.api("POST", "/monitors/backup/resume")


@story(
    "warning",
    "backup has an unknown result",
    rows=[],
    labels={"monitors/backup": ("unknown", "Unknown", "The last run failed")},
    **ONE_UNKNOWN,
)
async def a_monitor_whose_incident_was_closed_is_paused_and_resumed(site):
    await run_monitor(site)
    await site.api("POST", "/incidents/1/close")
    await pause_and_resume(site, "/monitors/backup")


@story("ok", GREEN, labels={"monitors/backup": ("up", "Up", None)})
async def a_failed_monitor_is_paused_and_resumed_and_succeeds(site):
    await run_monitor(site)
    await pause_and_resume(site, "/monitors/backup")
    await report(site, "succeeded")


async def miss_a_run(site, **fields):
    schedule = {"cron": "0 2 12,13 * *"}
    await run_monitor(site, "succeeded", schedule=schedule, grace="1m", **fields)
    await site.go(1, 2, stay=130)


def unknown_result(summary, **expected):
    labels = {"monitors/backup": ("unknown", "Unknown", summary)}
    headline = "backup has an unknown result"
    return story("warning", headline, rows=[], labels=labels, **ONE_UNKNOWN | expected)


def accepted_result():
    labels = {"monitors/backup": ("unknown", "Unknown", "Ran, result unknown")}
    return story("ok", GREEN, labels=labels, badge="up")


@accepted_result()
async def a_monitor_that_missed_a_run_is_resumed_and_runs_without_a_result(site):
    await miss_a_run(site, accept_unproven=True)
    await pause_and_resume(site, "/monitors/backup")
    await report(site, "ended")


@unknown_result("Waiting for the next report")
async def a_monitor_that_missed_a_run_runs_during_its_pause(site):
    await miss_a_run(site)
    await site.api("POST", "/monitors/backup/pause")
    await report(site, "ended")
    await site.api("POST", "/monitors/backup/resume")


@unknown_result("Waiting for the next report")
async def a_monitors_wrong_schedule_is_corrected_during_its_pause(site):
    await miss_a_run(site)
    await site.api("POST", "/monitors/backup/pause")
    await site.api("PATCH", "/monitors/backup", {"schedule": {"cron": MONTHLY}})
    await site.api("POST", "/monitors/backup/resume")


@story(
    "critical",
    "backup missed a run",
    labels={"monitors/backup": ("unknown", "Unknown", "Missed a run")},
    summary=[["backup: missed"]],
    **ONE_UNKNOWN,
)
async def a_resumed_monitors_new_schedule_also_expects_the_missed_run(site):
    await miss_a_run(site)
    await pause_and_resume(site, "/monitors/backup")
    await site.api("PATCH", "/monitors/backup", {"schedule": {"cron": "0 2 11,12,13 * *"}})


@accepted_result()
async def a_monitors_unknown_results_are_accepted(site):
    await run_monitor(site, "ended", accept_unproven=True)


@unknown_result("Ran, result unknown")
async def a_monitors_result_is_unknown(site):
    await site.api("PUT", "/monitors/backup", {})
    await report(site, "ended")
