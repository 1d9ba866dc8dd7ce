"""A job without a schedule is created, triggered with a parameter, and given a trigger URL."""

import httpx
from playwright.sync_api import expect

from tests.e2e.conftest import VisitFactory
from tests.e2e.layout import resize, wait_for_transitions
from tests.support.channels.service import Answer, answering


def test_parameters_and_the_trigger_url(visit: VisitFactory) -> None:
    with answering(lambda _: Answer(200, "ok")) as service:
        look = visit()
        page = look.open("/jobs/new")
        page.get_by_label("Name", exact=True).fill("export")
        page.get_by_label("Schedule type").get_by_text("None").click()
        page.get_by_role("textbox", name="URL").fill(service.url + "/{{ param.customer }}")
        page.get_by_text("More options").click()
        page.locator("details details > summary", has_text="Parameters").click()
        page.get_by_role("button", name="Add parameter").click()
        page.get_by_label("Parameter", exact=True).fill("customer")
        page.get_by_label("Pattern").fill(r"\d+")
        page.get_by_label("Required").check()
        assert look.violations() == []
        page.get_by_role("button", name="Create").click()

        page.get_by_role("button", name="Create URL").click()
        url = page.locator(".code", has_text="/hooks/").inner_text()
        assert httpx.post(url, json={"customer": 7}, trust_env=False).status_code == 202
        page.get_by_role("button", name="Run…").click()
        dialog = page.get_by_role("dialog")
        dialog.get_by_label("customer").fill("abc")
        dialog.get_by_role("button", name="Run now").click()
        expect(dialog).to_contain_text("Must match the pattern")
        wait_for_transitions(page)
        assert look.violations() == []
        resize(look, 390)
        dialog.get_by_label("customer").fill("42")
        dialog.get_by_role("button", name="Run now").click()
        page.get_by_role("link", name="View run").click()
        expect(
            page.get_by_role("region", name="Details").get_by_text("customer=42")
        ).to_be_visible()
