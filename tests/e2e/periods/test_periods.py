"""The periods of a chain are inspected and repaired in the web UI."""

import re
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import VisitFactory
from tests.e2e.layout import CUT_OFF, resize, wait_for_transitions
from tests.e2e.periods.work_dialogs import finish_repair, run_now, submit
from tests.support.channels.service import Answer, Asked, Service, answering
from tests.support.processes.process import Tocsin, now_ms, rfc3339, wait_until

CHAIN = ("extract", "load", "report")
MAIN_BUTTON = "main button[data-variant=filled]"
FIRST, SECOND = (f"{datetime.now(UTC) - timedelta(days=ago):%Y-%m-%d}" for ago in (3, 2))


def create_chain(node: Tocsin, service: Service, schedule: dict[str, str], **child: str) -> None:
    target = {"url": service.url + "/{{ job_name }}/{{ fire_date }}"}
    common = {"target": target, "retry": {"max_attempts": 1}}
    node.create(
        [
            {"name": "extract", "schedule": schedule, **common},
            {"name": "load", "after": ["extract"], **common, **child},
            {"name": "report", "after": ["load"], **common, **child},
        ]
    )


def called_jobs(service: Service) -> list[str]:
    return [request.path.split("/")[1] for request in service.asked]


@pytest.fixture
def service(node: Tocsin) -> Iterator[Service]:
    """The target of a chain whose first job has failed on one day, and its second on the next."""
    failing = {f"/extract/{FIRST}", f"/load/{SECOND}"}

    def respond(request: Asked) -> Answer:
        return Answer(500, "locked") if request.path in failing else Answer(200, "ok")

    with answering(respond) as started:
        # Far from now, so that no scheduled run interferes.
        create_chain(node, started, {"cron": f"0 {(datetime.now(UTC).hour + 12) % 24} * * *"})
        days = {"from": FIRST, "to": SECOND, "downstream": True}
        node.post("/jobs/extract/backfills", days, expect=202)
        wait_until(
            lambda: node.get("/jobs/report/backfills")["items"][0]["finished_at"],
            "the backfill has ended",
        )
        failing.clear()
        started.asked.clear()
        yield started


def test_a_failed_chain_is_repaired_from_its_page(
    visit: VisitFactory, node: Tocsin, service: Service
) -> None:
    look = visit()
    page = look.open("/jobs/extract?tab=periods")
    expect(page.locator(MAIN_BUTTON)).to_have_text("Repair…")
    page.get_by_role("button", name="Repair extract").click()
    dialog = page.get_by_role("dialog")
    steps = dialog.get_by_role("list", name="Steps").get_by_role("listitem")
    expect(steps).to_contain_text(["extract 1 run", "load 2 runs", "report 2 runs"])
    wait_for_transitions(page)
    assert look.violations() == []
    dialog.get_by_role("button", name="Repair 5 runs").click()
    expect(dialog.get_by_role("status")).to_have_text("The repair has succeeded.")
    expect(dialog.get_by_role("listitem")).to_contain_text(["Succeeded"] * 3)
    calls = [request.path for request in service.asked]
    assert [path for path in calls if FIRST in path] == [f"/{job}/{FIRST}" for job in CHAIN]
    assert [path for path in calls if SECOND in path] == [f"/{job}/{SECOND}" for job in CHAIN[1:]]

    dialog.get_by_role("button", name="Done").click()
    expect(page.get_by_role("gridcell", name=": Done.")).to_have_count(6)
    expect(page.get_by_role("region", name="Repair")).to_contain_text("Succeeded")
    expect(page.locator(MAIN_BUTTON)).to_have_text("Run…")
    expect(page.get_by_role("main")).to_be_focused()

    runs = node.get("/executions", job="extract")["items"]
    assert [run.get("repair") for run in runs] == [True, None, None]
    look.navigate(f"/executions/{runs[0]['id']}")
    expect(page.get_by_role("main")).to_contain_text("TriggerRepair")
    assert "repair" not in node.post(f"/executions/{runs[0]['id']}/retry", expect=202)


@pytest.mark.exhaustive
def test_the_shortcut_and_the_job_list_offer_the_chain(
    visit: VisitFactory, service: Service
) -> None:
    look = visit()
    page = look.open("/jobs/load")
    backfill = page.get_by_role("region", name="Backfill")
    expect(backfill).to_contain_text("reportWaiting0 of 2 runs succeeded")
    page.keyboard.press("t")
    chain = page.get_by_role("radio", name="With the jobs that run after it")
    chain.check()
    expect(page.get_by_role("dialog")).to_contain_text("load, then report")
    page.keyboard.press("Escape")
    look.navigate("/jobs")
    page.get_by_role("button", name="Actions for extract").click()
    page.get_by_role("menuitem", name="Run…").click()
    chain.check()
    page.get_by_role("button", name="Run the chain").click()
    steps = page.get_by_role("list", name="Progress").get_by_role("listitem")
    expect(steps).to_contain_text([f"{job} Succeeded" for job in CHAIN])
    assert called_jobs(service) == list(CHAIN)


@pytest.mark.exhaustive
def test_the_grid_is_used_by_keyboard_and_on_a_phone(
    visit: VisitFactory, node: Tocsin, service: Service
) -> None:
    look = visit()
    page = look.open("/jobs/load?tab=periods")
    grid, details = page.get_by_role("grid"), page.get_by_role("region", name="Selected period")
    expect(grid.get_by_role("rowheader")).to_have_text(CHAIN)
    expect(details).to_contain_text(re.compile(f"Not done.*load.*{SECOND}"))
    expect(details).to_contain_text("Its run failed: HTTP 500")
    expect(details.get_by_role("list", name="Runs").get_by_role("link")).to_have_count(1)
    tab_stop = grid.locator("[tabindex='0']")
    expect(tab_stop).to_have_accessible_name(re.compile(f"^load, {SECOND} .*: Not done. "))
    tab_stop.press("ArrowUp")
    expect(details).to_contain_text(re.compile(f"Done.*extract.*{SECOND}"))
    expect(details.get_by_role("button")).to_have_count(0)
    page.keyboard.press("ArrowLeft")
    expect(tab_stop).to_be_focused()
    expect(details).to_contain_text(re.compile(f"Not done.*extract.*{FIRST}"))
    page.emulate_media(color_scheme="dark")
    resize(look, 390)
    wait_for_transitions(page)
    assert look.violations() == []
    assert page.evaluate(CUT_OFF) == []

    details.get_by_role("button", name="Run this period").click()
    submit(page, f"Run for {FIRST}")
    warning = page.get_by_role("alert").filter(has_text="Warning")
    expect(warning).to_have_text("WarningThis run does not start load")
    warning.get_by_role("button").click()
    expect(details).to_contain_text(re.compile(f"Done.*extract.*{FIRST}"))
    assert service.asked[0].path == f"/extract/{FIRST}"
    tab_stop.press("ArrowDown")
    details.get_by_role("button", name="Repair this period").click()
    finish_repair(page, 2)
    assert [request.path for request in service.asked] == [f"/{job}/{FIRST}" for job in CHAIN]

    tab_stop.press("ArrowRight")
    details.get_by_role("button", name="Mark this period").click()
    page.get_by_role("radio", name="Skipped").check()
    page.get_by_label("Also skip 1 run of report").check()
    page.get_by_label("Note").fill("A holiday")
    submit(page, "Mark 1 run as skipped")
    expect(grid.get_by_role("gridcell", name="marked it as skipped: A holiday")).to_have_count(2)
    tab_stop.press("ArrowUp")
    tab_stop.press("Enter")
    expect(page.locator("h1")).to_contain_text("extractSucceeded")


@pytest.mark.exhaustive
def test_a_repair_lists_what_needs_a_decision_and_a_viewer_cannot_start_it(
    visit: VisitFactory, node: Tocsin, service: Service
) -> None:
    node.post("/jobs/report/pause", expect=200)
    look = visit(color_scheme="dark")
    page = look.open("/jobs/extract")
    page.get_by_role("button", name="Repair extract").click()
    dialog = page.get_by_role("dialog")
    decision = dialog.get_by_role("list", name="Obstacles").get_by_role("listitem")
    expect(decision).to_contain_text(re.compile(f"report {FIRST}.*Resume the job"))
    wait_for_transitions(page)
    assert look.violations() == []
    dialog.get_by_role("group", name="extract").get_by_role("checkbox").uncheck()
    expect(dialog.get_by_role("list", name="Steps")).to_contain_text(f"Includes {FIRST}")
    for box in dialog.get_by_role("checkbox", name=FIRST).all():
        box.uncheck()
    expect(dialog.get_by_role("button", name="Repair 1 run")).to_be_enabled()

    key = node.post("/keys", {"name": "reader", "role": "viewer"})["key"]
    page = visit(key=key).open("/jobs/extract?tab=periods")
    for name in ("Repair extract", "Run this period", "Mark this period"):
        guard = page.locator("[data-tip='Requires the operator role']")
        expect(guard.get_by_role("button", name=name)).to_be_disabled()
    page.get_by_role("list", name="Runs", exact=True).get_by_role("link").click()
    expect(page.locator("h1")).to_contain_text("extractFailed")


@pytest.mark.exhaustive
def test_an_incident_leads_with_the_failed_parent_which_needs_a_check_after_an_extra_run(
    visit: VisitFactory, node: Tocsin
) -> None:
    with answering(lambda _: Answer(200, "ok")) as service:
        service.first.append(Answer(500, "warehouse is locked"))
        create_chain(node, service, {"at": rfc3339(now_ms())})
        look = visit()
        page = look.open("/")
        row = page.locator("[data-incident]")
        expect(row).to_contain_text(re.compile("Incident 1.*HTTP 500.*Waiting for it"))
        expect(row.get_by_role("button", name="Repair extract")).to_be_enabled()
        row.get_by_role("link", name="Incident 1").click()
        expect(page.locator(".cause").first).to_contain_text("HTTP 500")
        expect(page.get_by_role("button", name="Repair extract")).to_be_enabled()

        run_now(look.navigate("/jobs/extract?tab=periods"))
        expect(page.get_by_role("gridcell", name=re.compile("On demand.*Done"))).to_be_visible()
        problem = page.get_by_role("region", name="Current problem")
        expect(problem).not_to_contain_text("Failed ")
        expect(page.locator("h1")).not_to_contain_text("Down")
        expect(
            page.get_by_role("gridcell", name=re.compile("^load.*: Waiting.*That work is undone"))
        ).to_be_visible()

        look.navigate("/incidents/1")
        page.get_by_role("button", name="Repair load").click()
        dialog = page.get_by_role("dialog")
        expect(dialog.get_by_role("list", name="Obstacles")).to_contain_text("select it above")
        expect(dialog).not_to_contain_text("tocsin jobs")
        dialog.get_by_role("checkbox", name="Check").check()
        finish_repair(page, 3)
        expect(page.locator("h1")).to_contain_text("Closed")
        assert called_jobs(service) == ["extract", "extract", *CHAIN]
