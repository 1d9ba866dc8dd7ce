"""The lists of jobs and monitors show what is broken first, in one design."""

import re

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import VisitFactory
from tests.support.processes.process import Receiver, Tocsin

YEARLY = {"cron": "0 3 1 1 *"}


@pytest.fixture
def mixed(node: Tocsin, receiver: Receiver) -> None:
    """A job and a monitor that are up, new and down, whose names sort the other way."""
    for name, code in (("a-works", 200), ("b-waits", None), ("c-breaks", 503)):
        target = {"url": receiver.url(f"/status?code={code}")}
        node.create(
            [{"name": name, "schedule": YEARLY, "target": target, "retry": {"max_attempts": 1}}]
        )
        node.post("/monitors", {"name": name, "schedule": YEARLY})
        if code:
            node.post(f"/jobs/{name}/trigger", expect=202)
            report = {"status": "failed", "error": "HTTP 503"} if code == 503 else {}
            node.post(f"/monitors/{name}/reports", {"status": "succeeded"} | report, expect=202)


def test_both_lists_begin_with_what_is_broken_also_on_a_phone(
    visit: VisitFactory, mixed: None
) -> None:
    look = visit()
    for noun in ("job", "monitor"):
        look.page.set_viewport_size({"width": 1366, "height": 768})
        page = look.open(f"/{noun}s")
        rows = page.locator(f"[data-{noun}]")
        expect(rows.locator("[data-health]")).to_have_text(["Down", "New", "Up"])
        expect(rows.last.locator(".list-success")).to_contain_text(re.compile("ago|now"))
        expect(rows.first.get_by_role("img", name="latest: failed")).to_be_visible()

        page.set_viewport_size({"width": 360, "height": 740})
        expect(rows.last).to_contain_text("Last success")
        for text in ("Down", "HTTP 503"):
            expect(rows.first.get_by_text(text)).to_be_in_viewport(ratio=1)
        assert page.evaluate("document.documentElement.scrollWidth") == 360
        page.get_by_role("button", name="Down 1").click()
        expect(rows).to_have_text([re.compile("c-breaks")])
        expect(page).to_have_url(re.compile("health=down$"))


def test_the_filters_of_an_old_link_apply_and_can_be_changed(
    visit: VisitFactory, mixed: None
) -> None:
    page = visit().open("/jobs?status=active&status=paused&last_result=failed&kind=x&sort=-name")
    rows = page.locator("[data-job]")
    expect(rows).to_have_text([re.compile("c-breaks")])
    page.get_by_role("button", name="Active, Paused, Last run failed").click()
    page.get_by_role("menuitem", name="Last run failed").click()
    expect(rows).to_contain_text(["c-breaks", "b-waits", "a-works"])
    page.get_by_role("menuitem", name="Active").click()
    expect(page.get_by_text("No jobs match the filters.")).to_be_visible()
