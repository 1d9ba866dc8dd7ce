"""A backfill is previewed, started, followed and cancelled on the page of its job."""

import re

from playwright.sync_api import expect

from tests.e2e.conftest import VisitFactory
from tests.e2e.layout import resize, wait_for_transitions
from tests.support.process import Tocsin
from tests.support.service import Answer, answering


def test_preview_progress_and_cancel(visit: VisitFactory, node: Tocsin) -> None:
    with answering(lambda _: Answer(200, "ok")) as service:
        service.first += [Answer(200, "ok"), Answer(404, "no such day"), Answer(200, "ok")]
        service.first += [Answer(503, "down")]
        schedule = {"cron": "0 3 * 3 *", "timezone": "Europe/Berlin"}
        job = {
            "schedule": schedule,
            "target": {"url": service.url},
            "retry": {"initial": "10m", "max": "10m"},
        }
        node.create([{"name": "load-orders", **job}])
        look = visit()
        page = look.open("/jobs/load-orders")
        page.get_by_role("button", name="More").click()
        page.get_by_role("menuitem", name="Backfill").click()
        dialog = page.get_by_role("dialog")
        dialog.get_by_label("From").fill("2024-03-09")
        dialog.get_by_label("To", exact=True).fill("2024-03-01")
        expect(dialog.get_by_role("alert")).to_contain_text("is before the start of the range")
        dialog.get_by_label("To", exact=True).fill("2024-03-20")
        expect(dialog.get_by_role("listitem").first).to_have_text("2024-03-09 03:00")
        wait_for_transitions(page)
        assert look.violations() == []
        dialog.get_by_role("button", name="Run 12 periods").click()

        panel = page.get_by_role("region", name="Backfill")
        expect(panel).to_contain_text("Now at 2024-03-12 03:00")
        expect(panel).to_contain_text("2 of 12 periods succeeded, 1 failed")
        expect(panel.get_by_role("listitem")).to_contain_text("2024-03-10 03:00")
        expect(dialog).to_have_count(0)
        assert look.violations() == []
        resize(look, 390)
        panel.get_by_role("button", name="Cancel backfill").click()
        dialog.get_by_role("button", name="Cancel backfill").click()
        expect(panel).to_contain_text("Cancelled")
        expect(panel).to_contain_text("Stopped at 2024-03-12 03:00")
        assert len(service.asked) <= 4


def test_a_backfill_shows_its_periods_and_its_childrens_results(
    visit: VisitFactory, node: Tocsin
) -> None:
    with answering(lambda _: Answer(404, "no such day")) as service:
        parent = {"schedule": {"cron": "0 3 * 12 *"}, "params": {"region": {"default": "eu"}}}
        node.create(
            [
                {"name": "orders", "target": {"log": "x"}, **parent},
                {"name": "billing", "target": {"url": service.url}, "after": ["orders"]},
            ]
        )
        days = {"from": "2024-12-21", "to": "2024-12-27", "downstream": True}
        node.post("/jobs/orders/backfills", days, expect=202)
        page = visit().open("/jobs/orders")
        panel = page.get_by_role("region", name="Backfill")
        expect(panel).to_contain_text("FailedA later job did not succeed. This job: 7 of 7 periods")
        expect(panel.get_by_role("listitem")).to_contain_text(re.compile("billing.*7 failed"))
        expect(panel).to_contain_text("2024-12-21 03:00 to 2024-12-27 03:00")
        children = page.get_by_role("region", name="Children", exact=True)
        expect(children).to_contain_text("billing7 periods need repair")
        expect(page.get_by_role("button", name="Repair orders")).to_be_enabled()

        page.get_by_role("tab", name="History").click()
        expect(page.get_by_role("row").filter(has_text="region=eu")).to_contain_text(
            [f"{day} Dec 2024" for day in range(27, 20, -1)]
        )
