"""An operator finishes an incident on a phone; every tap is counted."""

from collections.abc import Iterator
from typing import Any

import pytest
from playwright.sync_api import Locator, Page, expect

from tests.e2e.conftest import VisitFactory
from tests.e2e.layout import CUT_OFF
from tests.support.channels.service import Answer, Service, answering
from tests.support.processes.process import Tocsin, wait_until

PHONE = {"viewport": {"width": 390, "height": 844}, "has_touch": True}
JOBS = ("bill-eu", "bill-us")


@pytest.fixture
def service() -> Iterator[Service]:
    """Succeeds, except for the responses queued in `first`."""
    with answering(lambda _: Answer(200, "ok")) as started:
        yield started


def put(node: Tocsin, path: str, body: dict[str, Any]) -> None:
    node.client.put(f"/api/v1{path}", json=body).raise_for_status()


def run(node: Tocsin, job: str) -> None:
    path = f"/executions/{node.post(f'/jobs/{job}/trigger', expect=202)['id']}"
    wait_until(lambda: node.get(path)["finished_at"], "it has run")


def tap(page: Page, *controls: Locator) -> None:
    """Tap controls that are large enough and in view without scrolling."""
    before = page.evaluate("window.taps")
    for control in controls:
        expect(control).to_be_in_viewport(ratio=1)
        assert control.evaluate("one => one.offsetHeight") >= 42
        control.tap()
    assert page.evaluate("window.taps") - before == len(controls) <= 2


def test_an_operator_finishes_an_incident_on_a_phone(
    visit: VisitFactory, node: Tocsin, service: Service
) -> None:
    target = {"url": service.url, "body": {"job": "{{ job_name }}", "day": "{{ fire_time }}"}}
    for name in JOBS:
        job = {"schedule": {"every": "1d"}, "target": target, "retry": {"max_attempts": 1}}
        put(node, f"/jobs/{name}", job)
    run(node, JOBS[0])
    service.first += [Answer(503, "too many connections")] * 4
    for name in JOBS * 2:
        run(node, name)
    failed = [one.body for one in service.asked[1:]]

    look = visit(key=node.post("/keys", {"name": "ana", "role": "operator"})["key"], **PHONE)
    look.page.add_init_script("window.taps = 0; addEventListener('touchend', () => window.taps++)")
    page = look.open("/ns/default/incidents/1")
    cause = page.get_by_role("region", name="Cause")
    expect(page.get_by_text("503 Service Unavailable")).to_have_count(1)
    for text in ("too many connections", "127.0.0.1", "Last success", "Last change"):
        expect(cause.get_by_text(text).first).to_be_in_viewport()
    expect(cause).not_to_contain_text("None recorded")
    expect(page.get_by_role("region", name="Notifications")).to_contain_text(
        "Nobody was notified. No channel is enabled."
    )
    assert page.evaluate(CUT_OFF) == []

    def button(name: str) -> Locator:
        return page.get_by_role("button", name=name)

    tap(page, button("Acknowledge"))
    expect(page.get_by_text("Acknowledged by ana")).to_be_visible()
    tap(page, button("Silence"), page.get_by_role("menuitem", name="For 1 hour"))
    expect(page.get_by_test_id("silence")).to_contain_text("Silenced by ana")
    for path, mark in {
        "/jobs/bill-eu": "[data-testid=silence]",
        "/jobs": "[data-job=bill-us]",
        "/incidents": "[data-incident='1']",
        "/": "[data-incident='1']",
    }.items():
        expect(look.navigate(path).locator(mark)).to_contain_text("Silenced")

    look.open("/incidents/1")
    tap(page, button("Repair 2 jobs"), button("Repair 2 runs"))
    expect(page.locator("h1")).to_contain_text("Closed")
    button("Done").tap()
    assert sorted(str(one.body) for one in service.asked[5:]) == sorted(map(str, failed[2:]))

    cause.get_by_role("link", name="View run").tap()
    page.wait_for_url("**/ns/default/executions/*")


@pytest.mark.exhaustive
def test_notes_appear_in_the_timeline_and_a_closed_incident_shows_what_is_left(
    visit: VisitFactory, node: Tocsin, service: Service
) -> None:
    job = {
        "schedule": {"every": "1d"},
        "target": {"url": service.url},
        "retry": {"max_attempts": 1},
    }
    put(node, "/jobs/export", job)
    service.first += [Answer(503, "down")] * 4
    for _ in range(3):
        run(node, "export")
    (incident,) = node.get("/incidents", subject="export")["items"]
    path = f"/incidents/{incident['number']}"
    look = visit(key=node.post("/keys", {"name": "ana", "role": "operator"})["key"])
    page = look.open(path)

    def submit(note: str) -> None:
        page.get_by_role("dialog").get_by_label("Note").fill(note)
        page.keyboard.press("Enter")
        expect(page.get_by_role("dialog")).to_have_count(0)

    page.get_by_role("button", name="Add a note").click()
    submit("Asked <b>the vendor</b>")
    page.get_by_role("button", name="Silence").click()
    page.get_by_role("menuitem", name="With a note…").click()
    page.get_by_label("Duration").select_option("For 4 hours")
    submit("Known outage")
    page.get_by_role("button", name="Close", exact=True).click()
    submit("The vendor has fixed it")
    expect(page.get_by_role("heading", level=1)).to_contain_text("Closed")
    service.first.clear()
    node.post(f"{path}/retry", {"interval": "1m"}, expect=200)

    page = look.open(path)
    expect(page.get_by_test_id("retries")).to_contain_text("not finished")
    expect(page.get_by_test_id("timeline").get_by_role("blockquote")).to_have_text(
        ["Asked <b>the vendor</b>", "Known outage", "The vendor has fixed it"]
    )
    page.get_by_role("button", name="End now").click()
    expect(page.get_by_test_id("silence")).to_have_count(0)
    expect(page.get_by_test_id("timeline")).to_contain_text("Ended the silence of export · by ana")

    look.navigate("/jobs/export")
    page.get_by_role("button", name="Pause", exact=True).click()
    page.get_by_role("button", name="Add note").click()
    submit("Until the audit is over")
    expect(page.get_by_test_id("pause")).to_contain_text("Paused by ana")
    expect(page.get_by_test_id("pause")).to_contain_text("Until the audit is over")


def test_a_monitor_shows_its_output_and_why_nobody_was_notified(
    visit: VisitFactory, node: Tocsin, service: Service
) -> None:
    put(node, "/channels/ops", {"kind": "webhook", "settings": {"url": service.url}})
    put(node, "/monitors/backup", {"tags": ["db"]})
    put(node, "/silences/new-disks", {"when": {"tags": ["db"]}, "reason": "Replacing disks"})
    report = {"status": "failed", "exit_status": 1, "message": "No space left on device"}
    node.post("/monitors/backup/reports", report, expect=202)
    (incident,) = wait_until(lambda: node.get("/incidents", subject="backup")["items"], "it opens")

    look = visit(key=node.post("/keys", {"name": "ben", "role": "viewer"})["key"], **PHONE)
    page = look.open(f"/incidents/{incident['number']}")
    expect(page.get_by_role("region", name="Cause")).to_contain_text("No space left on device")
    expect(page.get_by_role("region", name="Notifications")).to_contain_text(
        "Nobody was notified. Alerts are silenced."
    )
    expect(page.get_by_test_id("silence")).to_contain_text("Replacing disks")
    page.get_by_role("button", name="Silence").tap(force=True)
    expect(page.get_by_role("tooltip")).to_have_text("Requires the operator role")
    expect(look.navigate("/monitors").locator("[data-monitor=backup]")).to_contain_text("Silenced")
    expect(look.navigate("/monitors/backup").get_by_test_id("silence")).to_be_visible()
    for name in ("Pause", "Silence"):
        button = page.get_by_role("button", name=name, exact=True)
        assert button.evaluate("one => one.offsetHeight") >= 42
