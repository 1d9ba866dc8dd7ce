"""Choosing numbers in the editor, and seeing them on the page of a monitor or job."""

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import VisitFactory
from tests.support.processes.process import Receiver, Tocsin, wait_until


def test_a_suggested_bound_fails_the_next_run_and_is_charted(
    visit: VisitFactory, node: Tocsin
) -> None:
    def report(size: int) -> None:
        body = {"status": "succeeded", "message": f"bytes={size} errors=0", "run": str(size)}
        node.post("/monitors/backup/reports", body, expect=202)

    node.post("/monitors", {"name": "backup"})
    report(11_204_331)
    look = visit()
    page = look.open("/monitors/backup/edit")
    if not page.get_by_text("Numbers in the output").is_visible():
        page.get_by_text("More options").click()
    page.get_by_text("Numbers in the output").click()
    expect(page.get_by_text("The last output has bytes=11204331, errors=0.")).to_be_visible()
    for label, option in (("Bounds", "bytes>=6000000"), ("Warn if unusual", "bytes")):
        page.get_by_role("combobox", name=label).click()
        page.get_by_role("option", name=option, exact=True).click()
        page.keyboard.press("Escape")
    page.get_by_role("button", name="Save").click()
    wait_until(lambda: node.get("/monitors/backup")["usual"] == ["bytes"], "it is saved")

    report(11_300_000)
    report(20)
    look.open("/monitors/backup")
    chart = page.get_by_role("region", name="bytes")
    expect(chart.get_by_role("img")).to_have_accessible_name(
        "Recent runs: bytes from 20 to 11,300,000, latest 20"
    )
    expect(chart).to_contain_text("Dashed: lower bound 6,000,000.")
    assert look.violations() == []


def test_the_page_of_a_job_charts_its_duration(
    visit: VisitFactory, node: Tocsin, receiver: Receiver
) -> None:
    node.create([{"name": "load", "target": {"url": receiver.url("/")}, "usual": ["duration"]}])
    node.post("/jobs/load/trigger", expect=202)
    wait_until(lambda: node.get("/jobs/load/numbers")["items"][0]["points"], "it has run")
    page = visit().open("/jobs/load")
    chart = page.get_by_role("region", name="duration", exact=True)
    expect(chart).to_contain_text("still learning what is usual")


@pytest.mark.exhaustive
def test_a_warning_shows_in_the_list_and_on_the_page(
    visit: VisitFactory, node: Tocsin, receiver: Receiver
) -> None:
    node.create([{"name": "load", "target": {"url": receiver.url("/")}, "usual": ["rows"]}])
    node.post("/jobs/load/trigger", expect=202)
    node.post("/monitors", {"name": "load", "usual": ["bytes"]})
    node.post("/monitors/load/reports", {"status": "succeeded", "message": "bytes=4M"}, expect=202)
    wait_until(lambda: len(node.get("/alerting")["problems"]) == 2, "both have a warning")
    remedies = {found["component"]: found["remedy"] for found in node.get("/alerting")["problems"]}
    look = visit()
    for kind, cause in (("job", "rows is missing"), ("monitor", 'bytes is "4M"')):
        page = look.open(f"/{kind}s")
        expect(page.locator(f"[data-{kind}=load]")).to_contain_text(cause)
        badge = page.locator("[data-health=up].tone-warn")
        expect(badge).to_have_text("Unusual result")
        look.open(f"/{kind}s/load")
        expect(badge).to_have_text("Unusual result")
        panel = page.get_by_role("region", name="Current problem")
        expect(panel).to_contain_text(cause)
        expect(panel).to_contain_text(remedies[kind])
        expect(panel.get_by_role("link", name="Incident")).to_be_visible()
    # A failure takes over the one panel, and the warning stays in it.
    node.post("/monitors/load/reports", {"status": "failed"}, expect=202)
    expect(panel.get_by_role("heading")).to_contain_text("Failed")
    expect(page.locator(".problem")).to_contain_text([f"Warning: {cause}"])
    expect(page.locator(".problem")).to_have_count(1)
