"""Stories of undone work on a phone. The operator accepts defaults; the target counts dates."""

import re
import shutil
import sqlite3
from contextlib import closing
from datetime import UTC, datetime, timedelta

import httpx
import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import running
from tests.e2e.layout import CUT_OFF, resize, wait_for_transitions
from tests.e2e.periods.work_dialogs import finish_repair, open_run, submit
from tests.e2e.routes import expect_page_of
from tests.e2e.stage import create_in_the_past
from tests.support.channels.service import Answer, answering
from tests.support.processes.process import Tocsin, wait_until
from tocsin.domain.instant import DAY

LAST_NIGHT = datetime.now(UTC) - timedelta(hours=6)
NIGHTS = [f"{LAST_NIGHT - timedelta(days=ago):%Y-%m-%d}" for ago in (2, 1, 0)]
NIGHTLY = {"schedule": {"cron": f"0 {LAST_NIGHT.hour} * * *"}}
THIS_MORNING = {"cron": "0 2 * * *", "timezone": f"Etc/GMT{datetime.now(UTC).hour - 12:+}"}
"""In a zone where it is about noon."""
ONCE = {"delivery": "at_most_once"}
JARGON = re.compile("period|waived|uncertain|descendant|misfire|`|[0-9]T[0-9]", re.IGNORECASE)


@pytest.fixture(scope="module")
def failures():
    """How many of each job's next calls fail."""
    return {"backup": 1, "bill": 3, "dun": 1, "hours": 1, "fees": 1}


@pytest.fixture(scope="module")
def done():
    """What each job's successful calls were for."""
    return {}


@pytest.fixture(scope="module")
def define(failures, done):
    def respond(request):
        _, job, work = request.path.split("/")
        if failures.get(job):
            failures[job] -= 1
            return Answer(500, "locked")
        done.setdefault(job, []).append(work)
        return Answer(200, "ok")

    def define(name, work="{{ fire_date }}", **fields):
        target = {"url": f"{service.url}/{name}/{work}"}
        return {"name": name, "target": target, "retry": {"max_attempts": 1}, **fields}

    with answering(respond) as service:
        yield define


@pytest.fixture(scope="module")
def node(home, empty_database, define):
    """A node that starts late, and so runs last night's jobs at once."""
    node = Tocsin(home)
    shutil.copyfile(empty_database, node.database)
    failing = [define(name, **NIGHTLY, **ONCE) for name in ("bill", "dun", "hours", "fees")]
    others = [define("backup", "all", **NIGHTLY), define("pay", after=["hours"], **ONCE)]
    paid = [define("wages", schedule=THIS_MORNING), define("slips", after=["wages"])]
    paid += [define(name, schedule=THIS_MORNING, **ONCE) for name in ("rent", "bonus")]
    create_in_the_past(node.database, DAY, [*failing, *others, *paid])
    chain = [define("load", **NIGHTLY), define("report", after=["load"])]
    create_in_the_past(node.database, 3 * DAY, [*chain, define("tax", **NIGHTLY)])
    with running(node):
        wait_until(lambda: len(node.get("/executions", state="failed")["items"]) == 5, "they fail")
        yield node


@pytest.fixture
def look(visit):
    return visit(viewport={"width": 390, "height": 800}, has_touch=True)


def open_incident(look, node, job):
    (incident,) = wait_until(lambda: node.get("/incidents", subject=job)["items"], "it opens")
    return look.navigate(f"/incidents/{incident['number']}")


def trigger(node, job, query=""):
    path = f"/executions/{node.post(f'/jobs/{job}/trigger{query}', expect=202)['id']}"
    wait_until(lambda: node.get(path)["finished_at"], "it has run")
    return path


def listed(node, job):
    return [entry["period"]["status"] for entry in node.get("/undone", job=job)["items"]]


def assert_plain_dialog(look):
    wait_for_transitions(look.page)
    expect(look.page.get_by_role("dialog")).not_to_contain_text(JARGON)
    assert [found for found in look.page.evaluate(CUT_OFF) if "skip-link" not in found] == []


@pytest.mark.exhaustive
def test_run_makes_up_for_a_plain_jobs_failure_and_no_period_is_shown(look, node, done):
    page = look.open("/jobs/backup")
    look.settle()
    expect(page.get_by_role("main")).not_to_contain_text(re.compile("[Pp]eriod|Undone"))
    expect(open_run(page).get_by_role("radio", name=f"For {NIGHTS[2]}")).to_be_checked()
    assert_plain_dialog(look)
    submit(page, f"Run for {NIGHTS[2]}")
    expect(page.get_by_role("button", name="Repair")).to_have_count(0)
    wait_until(lambda: done.get("backup") == ["all"], "it has run")
    assert node.get("/jobs/backup/periods:summary")["latest"]["status"] == "done"


def test_run_asks_before_it_repeats_a_date_that_is_done(look, done):
    page, calls = look.open("/jobs/wages"), len(wait_until(lambda: done.get("wages"), "it has run"))
    dialog = open_run(page, "For a date")
    dialog.get_by_label("Scheduled time").fill(done["wages"][0])
    question = page.get_by_role("dialog", name="The work may be done twice")
    dialog.get_by_role("button", name="Run for").tap()
    expect(question).to_contain_text("which is done")
    question.get_by_role("button", name="Cancel").tap()
    expect(question).to_have_count(0)
    expect(dialog.get_by_role("button", name="Run for")).to_be_enabled()
    assert len(done["wages"]) == calls


@pytest.mark.exhaustive
def test_a_day_is_billed_once_whatever_extra_runs_fail(look, node, failures, done):
    trigger(node, "bill")
    page = look.open(trigger(node, "bill"))  # The alert links to the last failure.
    page.get_by_role("button", name="Repair…").tap()
    finish_repair(page, 1)
    assert (done["bill"], listed(node, "bill")) == (NIGHTS[2:], [])

    selected = look.open("/jobs/bill?tab=periods").get_by_role("region", name="Selected period")
    expect(selected).to_contain_text("A run succeeded")
    expect(page.get_by_role("button", name="Repair")).to_have_count(0)

    failures["bill"] = 1
    trigger(node, "bill", "?repeat=true")
    look.navigate("/executions?job=bill").get_by_role("button", name="Repair failed jobs").tap()
    expect(page.get_by_role("button", name="Select what to repair")).to_be_disabled()
    expect(page.get_by_role("dialog")).to_contain_text("may do that work twice")
    assert_plain_dialog(look)


@pytest.mark.exhaustive
def test_nothing_is_preselected_after_a_successful_extra_run(look, node, done):
    trigger(node, "dun")
    page = look.open("/jobs/dun")
    undone = page.get_by_role("region", name="Undone work")
    expect(undone).to_contain_text("“Check” means")
    dialog = open_run(page)
    expect(dialog).to_contain_text("may have done this")
    expect(dialog.get_by_role("radio", checked=True)).to_have_count(0)
    assert_plain_dialog(look)
    dialog.get_by_role("button", name="Mark…").tap()
    expect(dialog.get_by_role("button", name="Mark 1 run as done")).to_be_enabled()
    assert_plain_dialog(look)
    resize(look, 1280)
    assert look.violations() == []
    submit(page, "Mark 1 run as done")
    expect(undone).to_have_count(0)
    assert len(done["dun"]) == 1


def test_a_cancelled_payroll_is_not_paid_by_its_parents_repair(look, node, done):
    page = look.open("/jobs/pay")
    expect(open_run(page).get_by_role("radio", name="Repair")).to_be_checked()
    expect(page.get_by_role("button", name="Repair 2 runs")).to_be_enabled()
    assert_plain_dialog(look)
    waiting = f"/executions/{node.get('/executions', job='pay')['items'][0]['id']}"
    look.open(waiting).get_by_role("button", name="Cancel", exact=True).tap()
    expect(page.get_by_role("main")).to_contain_text("is not wanted, choose Mark")
    look.navigate("/jobs/hours").get_by_role("button", name="Repair hours").tap()
    finish_repair(page, 1)
    assert (done["hours"], listed(node, "pay")) == (NIGHTS[2:], ["check"])
    look.navigate(waiting).get_by_role("button", name="Mark…").tap()
    submit(page, "Mark 1 run as skipped")
    assert (done.get("pay"), listed(node, "pay")) == (None, [])


@pytest.mark.exhaustive
def test_the_nights_of_an_outage_run_only_if_they_are_selected(look, node, done):
    page = look.open("/")
    page.get_by_role("link", name="Undone work", exact=True).tap()
    page.get_by_role("region", name="Undone work").wait_for()
    page.get_by_role("button", name="Load more").evaluate_all("([more]) => more?.click()")
    page.get_by_role("button", name="Repair runs of load").tap()
    expect(page.get_by_role("button", name="Select what to repair")).to_be_disabled()
    assert_plain_dialog(look)
    for job in ("load", "report"):
        page.get_by_role("group", name=job).get_by_role("button", name="Select all 2").tap()
    finish_repair(page, 4)
    assert done["load"] == done["report"] == [NIGHTS[2], *NIGHTS[:2]]
    expect(page.locator("[data-undone=report]")).to_have_count(0)


@pytest.mark.exhaustive
def test_resuming_offers_the_deliveries_that_the_pause_dropped(look, node, define, done):
    node.create([define("deploy", "{{ param.version }}", params={"version": {}})])
    hook = node.post("/jobs/deploy/hook")["url"]
    node.post("/jobs/deploy/pause", expect=200)
    for version in "123":
        httpx.post(hook, json={"version": version}, trust_env=False).raise_for_status()
    page = look.open("/jobs/deploy")
    page.get_by_role("button", name="Resume").tap()
    expect(page.get_by_role("dialog")).to_contain_text("Sends version=3")
    assert_plain_dialog(look)
    finish_repair(page, 3)
    assert done["deploy"] == ["1", "2", "3"]


def test_a_pause_with_an_end_names_its_runs_and_can_run_them_afterwards(look, node, define):
    node.create([define("vacuum", "{{ fire_time }}", schedule={"every": "1h"})])
    page = look.open("/jobs/vacuum")
    page.get_by_role("button", name="More").tap()
    page.get_by_role("menuitem", name="Pause until…").tap()
    field, dialog = page.get_by_label("Date and time"), page.get_by_role("dialog")
    end = page.evaluate("new Date(Date.now() + 150 * 60_000).toLocaleString('sv')")
    field.fill(end[:16].replace(" ", "T"))
    dialog.get_by_role("button", name="Pause").tap()
    expect(dialog.get_by_role("radio", name="Decide later")).to_be_checked()
    expect(dialog.last).to_contain_text(re.compile("vacuum at .* and 1 more time"))
    dialog.get_by_role("radio", name="Run them afterwards").check()
    dialog.get_by_role("button", name="Pause").tap()
    expect(page.get_by_test_id("paused-until")).to_contain_text("Resumes")
    assert node.get("/audit", action="job.pause", limit=1)["items"][0]["after"]["times"] == "run"
    node.post("/jobs/vacuum/cancel", expect=200)


@pytest.mark.exhaustive
def test_a_pause_asks_about_its_times_and_resuming_offers_to_run_them(look, node, define, done):
    fields = {"schedule": {"every": "2s"}, "track": "every", "overlap": "allow"}
    node.create([define("meter", "{{ fire_time }}", **fields)])
    page = look.open("/jobs/meter")
    page.get_by_role("button", name="Pause", exact=True).tap()
    dialog = page.get_by_role("dialog")
    expect(dialog.get_by_role("radio", name="Decide later")).to_be_checked()
    assert_plain_dialog(look)
    dialog.get_by_role("button", name="Pause").tap()

    def count_owed():
        return sum("owed" in period for period in node.get("/jobs/meter/periods")["items"])

    wait_until(lambda: count_owed() > 1, "two times pass")
    page.get_by_role("button", name="Resume").tap()
    expect(dialog).to_contain_text("fell in the pause")
    assert_plain_dialog(look)
    dialog.get_by_role("button", name="Run…").tap()
    finish_repair(page, node.get("/undone", job="meter")["total"])
    assert node.get("/undone", job="meter")["total"] == 0
    assert len(set(done["meter"])) == len(done["meter"])
    node.post("/jobs/meter/cancel", expect=200)


def test_closing_an_incident_offers_a_mark(look, node, done):
    page = open_incident(look, node, "fees")
    page.get_by_role("button", name="Close").tap()
    page.get_by_role("button", name="Close incident").tap()
    dialog = page.get_by_role("dialog", name="Mark runs of")
    expect(dialog).to_contain_text("its work is still undone")
    if (jobs := dialog.get_by_role("combobox")).count():  # Jobs that fail together share it.
        jobs.select_option(label="fees")
    dialog.get_by_role("button", name="Mark 1 run as done").tap()
    expect(page.get_by_text("1 run of fees marked as done")).to_be_visible()
    assert (done.get("fees"), listed(node, "fees")) == (None, [])


@pytest.mark.exhaustive
def test_the_mark_of_a_monitor_names_and_starts_its_waiting_child(look, node, define, done):
    soon = datetime.now(UTC) + timedelta(seconds=6)
    schedule = {"cron": f"{soon.second} {soon.minute} {soon.hour} * * *"}
    node.post("/monitors", {"name": "feed", "schedule": schedule})
    node.create([define("ingest", after=[{"monitor": "feed"}])])
    wait_until(lambda: node.get("/jobs/ingest/periods")["items"], "it waits")
    node.post("/monitors/feed/reports", {"status": "failed"}, expect=202)
    wait_until(lambda: node.get("/jobs/ingest/periods:summary")["lacks_parent"], "it is blocked")
    page = look.open("/jobs/ingest")
    page.get_by_role("button", name="Repair ingest").tap()
    page.get_by_role("button", name="Mark feed").wait_for()
    assert_plain_dialog(look)
    page.get_by_role("button", name="Mark feed").tap()
    expect(page.get_by_role("dialog")).to_contain_text("lets ingest start")
    submit(page, "Mark 1 run as done")
    wait_until(lambda: done.get("ingest") == [f"{soon:%Y-%m-%d}"], "it has run")


@pytest.mark.exhaustive
def test_the_editor_skips_a_repeat_for_the_whole_chain(look, node, done):
    wait_until(lambda: done.get("slips"), "today's work is done")
    page = look.open("/jobs/wages/edit")
    expect(page.get_by_label("Which runs matter?")).to_have_value("automatic")
    expect(page.get_by_text("stays under “Undone work”")).to_be_visible()
    page.get_by_text("Cron", exact=True).tap()
    page.get_by_label("Cron expression").fill("0 22 * * *")
    for button in ("Keep editing", "Save"):
        page.get_by_role("button", name="Save changes").tap()
        expect(page.get_by_label("Skip the run at")).to_be_checked()
        assert_plain_dialog(look)
        assert node.get("/jobs/wages")["version"] == 1
        submit(page, button)
    expect(page.get_by_test_id("skipped-run")).to_be_visible()
    assert node.get("/jobs/slips")["skipped_fire_at"] == node.get("/jobs/wages")["skipped_fire_at"]
    expect(page.get_by_role("alert").filter(has_text="Warning")).to_have_count(0)


@pytest.mark.exhaustive(except_for=["rent-True"])
@pytest.mark.parametrize(("job", "skips"), [("rent", True), ("bonus", False)])
def test_the_editor_decides_about_a_repeat_that_would_be_held_back(look, node, done, job, skips):
    wait_until(lambda: done.get(job), "today's work is done")
    page = look.open(f"/jobs/{job}/edit")
    page.get_by_text("Cron", exact=True).tap()
    page.get_by_label("Cron expression").fill("0 22 * * *")
    page.get_by_role("button", name="Save changes").tap()
    page.get_by_label("Skip the run at").set_checked(skips)
    expect(page.get_by_role("dialog")).to_contain_text("so it will not run at")
    assert_plain_dialog(look)
    submit(page, "Save")
    expect_page_of(page, node, f"/jobs/{job}")
    assert bool(node.get(f"/jobs/{job}").get("skipped_fire_at")) is skips
    expect(page.get_by_test_id("skipped-run")).to_have_count(int(skips))
    # Once it is marked as skipped, the run will not be listed.
    assert (node.get(f"/jobs/{job}/periods:summary")["repeated_time"] is None) is skips


def test_the_page_and_the_editor_say_whether_a_one_off_job_is_listed(look, node, define):
    for name, fields, words in (
        ("refund", ONCE, "If its run fails or is missed, it stays under"),
        ("end-trial", {}, "If its run fails or is missed, it stays under"),
        ("emulated", {"tags": ["scheduled-db"]}, "you get an alert, but it is not listed"),
        ("remind", {"track": "latest"}, "A rare failed call among many that work sends no alert"),
    ):
        node.post("/jobs", define(name, schedule={"at": "2099-01-01T00:00:00Z"}, **fields))
        for path in (f"/jobs/{name}?tab=definition", f"/jobs/{name}/edit"):
            expect(look.open(path).get_by_text(words)).to_be_visible()


@pytest.mark.exhaustive  # The warning comes a minute after the outage.
def test_the_warning_of_an_outage_leads_to_the_list_and_its_expired_count(look, node):
    def find_warning():
        incidents = node.get("/incidents")["items"]
        return [found for found in incidents if found["subjects"][0]["name"].startswith("undone/")]

    (incident,) = wait_until(find_warning, "it warns", timeout=180)
    with closing(sqlite3.connect(node.database)) as database, database:
        database.execute(
            "INSERT INTO expired_undone_periods SELECT namespace, id, 7 FROM jobs WHERE name='tax'"
        )
    expect(look.open("/").get_by_role("link", name="7 older runs left the list")).to_be_visible()
    page = look.open(f"/incidents/{incident['number']}")
    undone = page.get_by_role("region", name="Undone work")
    expect(undone).to_contain_text(re.compile("Check.*7 older runs left this list"))
    undone.get_by_role("button", name="Dismiss").tap()
    expect(undone).not_to_contain_text("older runs")
