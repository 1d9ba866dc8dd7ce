"""The overview and the timeline show jobs and monitors together."""

import re
import sqlite3
from contextlib import closing
from datetime import UTC, datetime

import pytest
from playwright.sync_api import expect

from tests.e2e.layout import CUT_OFF
from tests.e2e.periods.work_dialogs import submit
from tests.e2e.stage import create_in_the_past
from tests.support.processes.process import now_ms, rfc3339, wait_until
from tocsin.domain.instant import DAY


@pytest.mark.exhaustive
def test_a_monitor_that_is_down_stays_in_the_headline_after_its_incident_is_closed(
    visit, start_node
):
    node = start_node()
    for name, status in (("backup", "failed"), ("report", "succeeded")):
        node.post("/monitors", {"name": name, "schedule": {"every": "1d"}})
        node.post(f"/monitors/{name}/reports", {"status": status, "error": "disk full"}, expect=202)
    (incident,) = node.get("/incidents", open=True)["items"]
    node.post(f"/incidents/{incident['number']}/close", expect=200)

    look = visit(at=node)
    page = look.open("/")
    expect(page.get_by_test_id("verdict")).to_have_text("backup is down")
    expect(page.get_by_role("list", name="Needs attention")).to_have_count(0)
    health = page.get_by_role("region", name="Health")
    expect(health).to_contain_text("2 monitors")
    expect(page.get_by_role("region", name="Next runs")).to_have_count(0)
    assert look.violations() == []
    health.get_by_role("link", name="Down 1").click()
    expect(page.get_by_role("link", name="backup")).to_be_visible()
    expect(page.get_by_role("link", name="report")).to_have_count(0)

    page.get_by_role("link", name="backup").click()
    expect(page.get_by_test_id("notified")).to_contain_text("Closed by hand")

    page = look.open("/timeline")
    expect(page.locator("[data-lane] a")).to_have_text(["backup", "report"], use_inner_text=True)
    expect(page.locator("[data-lane=backup] [data-band=down]")).to_have_count(1)
    page.locator("[data-lane=report] [data-mark=succeeded]").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("report")


@pytest.mark.exhaustive
def test_a_failing_job_of_another_team_is_two_clicks_from_an_empty_namespace(
    visit, start_node, receiver
):
    node = start_node()
    job = {"schedule": {"every": "1d"}, "target": {"url": receiver.url("/status?code=500")}}
    node.post("/jobs?namespace=ops", {"name": "renew", "retry": {"max_attempts": 1}, **job})
    node.client.put("/api/v1/rules/off?namespace=ops", json={"channels": []}).raise_for_status()
    node.post("/jobs/renew/trigger?namespace=ops", expect=202)
    (incident,) = wait_until(lambda: node.get("/incidents", namespace="ops")["items"], "it fails")
    look = visit(at=node)
    page = look.open("/ns/ops/")
    expect(page.get_by_role("list", name="Needs attention")).to_contain_text("Nobody is alerted")
    node.post(f"/incidents/{incident['number']}/close?namespace=ops", expect=200)

    page = look.open("/ns/default/")
    page.get_by_role("main").get_by_role("link", name="All namespaces").click()
    team = page.get_by_role("region", name="ops")
    expect(team).to_contain_text("renew is down")
    team.get_by_role("link", name="1 down").click()
    page.get_by_role("link", name="renew").click()
    expect(page.get_by_test_id("notified")).to_contain_text("Nobody was notified")


def test_a_failure_below_the_threshold_shows_in_the_list(visit, start_node):
    node = start_node()
    node.post("/monitors", {"name": "sync", "schedule": {"every": "1d"}, "failures": 2})
    for status in ("succeeded", "failed"):
        node.post("/monitors/sync/reports", {"status": status}, expect=202)
    page = visit(at=node).open("/monitors")
    expect(page.get_by_text("The last run failed, too few for an alert")).to_be_visible()


def test_the_overview_is_not_green_while_one_of_its_requests_fails(visit, start_node):
    node = start_node()
    node.post("/monitors", {"name": "backup", "schedule": {"every": "1d"}})
    node.post("/monitors/backup/reports", {"status": "succeeded"}, expect=202)
    look = visit(at=node)
    verdict = look.page.get_by_test_id("verdict")
    for path in ("attention:summary", "undone", "stats", "cluster", "alerting"):
        failing = re.compile(rf"/api/v1/{path}(\?|$)")
        look.page.route(failing, lambda route: route.fulfill(status=500, json={"detail": "broken"}))
        look.open("/")
        expect(verdict, path).to_have_text("The state is unknown")
        look.page.unroute(failing)
    look.open("/")
    expect(verdict).to_have_text("All systems operational")


@pytest.mark.exhaustive
def test_a_failing_channel_and_an_unknown_result_show_across_teams(visit, start_node, receiver):
    node = start_node()
    settings = {"url": receiver.url("/status?code=404")}
    node.post("/channels?namespace=pay", {"name": "ops", "kind": "webhook", "settings": settings})

    def report(namespace, status):
        path = f"/monitors/backup/reports?namespace={namespace}"
        node.post(path, {"status": status}, expect=202)

    for namespace, status in (("default", "succeeded"), ("pay", "failed"), ("data", "ended")):
        node.post(f"/monitors?namespace={namespace}", {"name": "backup"})
        report(namespace, status)
    wait_until(lambda: node.get("/alerting", namespace="pay")["failing_channels"], "it fails")
    report("pay", "succeeded")

    look = visit(at=node)
    page = look.open("/ns/pay/")
    expect(page.get_by_test_id("verdict")).to_have_text("Cannot notify the channel ops")
    page = look.open("/ns/default/")
    expect(page.get_by_role("main")).to_contain_text("2 other namespaces need attention")
    assert look.violations() == []
    page.get_by_role("main").get_by_role("link", name="All namespaces").click()
    for namespace, text in (("pay", "Cannot notify the channel ops"), ("data", "1 unknown")):
        expect(page.get_by_role("region", name=namespace)).to_contain_text(text)
    expect(page.get_by_role("region", name="data")).to_contain_text("has an unknown result")
    expect(page.get_by_role("main").get_by_role("heading", level=2).last).to_have_text("default")


def test_a_failure_is_one_row_with_its_undone_work_and_the_jobs_that_wait(visit, node, receiver):
    failing = {"target": {"url": receiver.url("/status?code=500")}, "retry": {"max_attempts": 1}}
    nightly = {"schedule": {"cron": f"0 {(datetime.now(UTC).hour - 6) % 24} * * *"}}
    jobs = [
        {"name": "extract", "track": "every", **nightly, **failing},
        {"name": "load", "after": ["extract"], "target": {"log": "x"}},
    ]
    node.terminate()
    create_in_the_past(node.database, DAY, jobs)
    node.start()
    wait_until(lambda: node.get("/incidents")["items"], "it has failed")
    look = visit()
    page = look.open("/")
    row = page.get_by_role("list", name="Needs attention").get_by_role("listitem")
    expect(row).to_have_text([re.compile("Incident 1.*undone.*Waiting for it: load")])
    expect(row.get_by_role("button")).to_have_text(["Repair…", "Mark…", "Acknowledge"])
    expect(page.get_by_role("region", name="Undone work")).to_have_count(0)
    assert look.violations() == []

    # The pause closes the incident, but the job is still down afterwards.
    for name in ("load", "extract"):
        node.post(f"/jobs/{name}/pause", expect=200)
    wait_until(lambda: not node.get("/incidents", open=True)["items"], "it closes")
    node.post("/jobs/extract/resume", expect=200)
    down = page.locator("[data-attention=down]")
    expect(down).to_contain_text(re.compile("View job.*Failed.*HTTP 500"))
    down.get_by_role("button", name="Mark runs of extract").click()
    submit(page, "Mark 1 run as done")
    expect(down).to_have_count(0)


@pytest.mark.exhaustive
def test_long_pauses_are_one_quiet_row_until_they_are_called_intended(visit, node):
    names = ["backup", "bill", "dun", "report", "sync"]
    job = {"schedule": {"every": "30d"}, "target": {"log": "x"}}
    node.create([{"name": name, **job} for name in ("active", *names)])
    for name in names:
        node.post(f"/jobs/{name}/trigger", expect=202)
    wait_until(lambda: len(node.get("/executions", state="succeeded")["items"]) == 5, "they ran")
    for name in names:
        node.post(f"/jobs/{name}/pause", expect=200)
    with closing(sqlite3.connect(node.database)) as database, database:
        database.execute("UPDATE jobs SET paused_at = paused_at - ?", [9 * DAY])

    viewer = node.post("/keys", {"name": "viewer", "role": "viewer"})["key"]
    expect(visit(key=viewer).open("/").get_by_role("button", name="All are")).to_be_disabled()
    look = visit(viewport={"width": 390, "height": 800})
    page = look.open("/")
    row = page.locator("[data-attention=paused]")
    expect(row).to_contain_text("5 paused for over a week: backup, bill, dun and 2 more")
    expect(page.get_by_test_id("verdict")).to_have_text("All systems operational")
    expect(page.get_by_text("5 jobs paused.")).to_be_visible()
    row.get_by_role("button", name="Show 2 more").click()
    expect(row.get_by_role("link")).to_have_text(names)
    assert (look.violations(), page.evaluate(CUT_OFF)) == ([], [])

    row.get_by_role("button", name="This is intended: report").click()
    expect(row).to_contain_text("4 paused for over a week")
    assert "report" not in [pause["name"] for pause in node.get("/pauses")["items"]]
    row.get_by_role("button", name="All are intended").click()
    expect(row).to_have_count(0)
    assert node.get("/pauses")["total"] == 0


@pytest.mark.exhaustive
def test_a_paused_monitor_shows_the_failure_that_it_reported(visit, node):
    node.post("/monitors", {"name": "backup"})
    node.post("/monitors/backup/pause", expect=200)
    node.post("/monitors/backup/reports", {"status": "failed", "error": "disk full"}, expect=202)
    page = visit().open("/monitors")
    failure = re.compile("Paused.*Reported a failure.*disk full")
    expect(page.locator("[data-monitor=backup]")).to_contain_text(failure)
    page.get_by_role("link", name="backup").click()
    expect(page.get_by_role("region", name="Current problem")).to_contain_text(failure)


def test_the_rows_beyond_the_first_ten_are_one_click_away(visit, node):
    for number in range(12):
        node.client.put(f"/api/v1/rules/r{number}", json={"when": {"names": [f"m{number}"]}})
        node.post("/monitors", {"name": f"m{number}"})
        node.post(f"/monitors/m{number}/reports", {"status": "failed"}, expect=202)
    page = visit().open("/")
    expect(page.get_by_test_id("verdict")).to_have_text("12 problems need attention")
    rows = page.get_by_role("list", name="Needs attention").get_by_role("listitem")
    expect(rows).to_have_count(10)
    page.get_by_role("button", name="Show 2 more").click()
    expect(rows).to_have_count(12)


@pytest.mark.exhaustive(except_for=["job"])
@pytest.mark.parametrize("kind", ["job", "monitor"])
def test_a_second_pause_says_that_it_removes_the_end_of_the_first(visit, node, kind):
    fields = {"target": {"log": "x"}, "track": "latest"} if kind == "job" else {}
    for name in ("a", "b", "c"):
        node.post(f"/{kind}s", {"name": name, "schedule": {"every": "30d"}, **fields})

    def pause_first(route):
        """Somebody else pauses it until tomorrow, which the page does not show yet."""
        if route.request.method == "POST":
            path = route.request.url.partition("/api/v1")[2]
            node.post(path, {"until": rfc3339(now_ms() + DAY)}, expect=200)
        route.fallback()

    look = visit()
    page = look.open(f"/{kind}s/a")
    page.route("**/pause", pause_first)
    page.get_by_role("button", name="Pause").click()
    if kind == "monitor":
        page.get_by_role("menuitem", name="Until resumed").click()
    warning = page.get_by_role("alert").filter(has_text="Warning")
    expect(warning).to_contain_text(
        re.compile("a was to resume at .* UTC, and now stays paused", re.IGNORECASE)
    )

    look.navigate(f"/{kind}s")
    for name in ("b", "c"):
        page.get_by_label(f"Select {name}", exact=True).check()
    bar = page.get_by_role("region", name="Bulk actions")

    def add_warnings(route):
        response = route.fetch().json()
        route.fulfill(json={"items": [item | {"warnings": ["look"]} for item in response["items"]]})

    page.route(f"**/{kind}s:pause", add_warnings)
    bar.get_by_role("button", name="Pause", exact=True).click()
    page.get_by_role("dialog").get_by_role("button", name="Pause 2").click()
    for name in ("b", "c"):
        expect(warning).to_contain_text(f"{name}: look", ignore_case=True)
