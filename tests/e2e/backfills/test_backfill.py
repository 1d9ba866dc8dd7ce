"""A backfill is previewed, started, followed and cancelled on the page of its job."""

import re

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import VisitFactory
from tests.e2e.layout import resize, wait_for_transitions
from tests.e2e.periods.work_dialogs import open_run, submit
from tests.support.channels.service import Answer, answering, hanging_once
from tests.support.processes.process import Tocsin, wait_until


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
        dialog = open_run(page, "For a range")
        dialog.get_by_label("From").fill("2024-03-09")
        dialog.get_by_label("To", exact=True).fill("2024-03-01")
        expect(dialog.get_by_role("alert")).to_contain_text("is before the start of the range")
        dialog.get_by_label("To", exact=True).fill("2024-03-20")
        expect(dialog.get_by_role("listitem").first).to_have_text("2024-03-09 03:00")
        wait_for_transitions(page)
        assert look.violations() == []
        dialog.get_by_role("button", name="Start 12 runs").click()

        panel = page.get_by_role("region", name="Backfill")
        expect(panel).to_contain_text("Now at 2024-03-12 03:00")
        expect(panel).to_contain_text("2 of 12 runs succeeded, 1 failed")
        expect(panel.get_by_role("listitem")).to_contain_text("2024-03-10 03:00")
        expect(dialog).to_have_count(0)
        assert look.violations() == []
        resize(look, 390)
        panel.get_by_role("button", name="Cancel backfill").click()
        dialog.get_by_role("button", name="Cancel backfill").click()
        expect(panel).to_contain_text("Cancelled")
        expect(panel).to_contain_text("Stopped at 2024-03-12 03:00")
        assert len(service.asked) <= 4


@pytest.mark.exhaustive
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
        expect(panel).to_contain_text("FailedA later job did not succeed. This job: 7 of 7 runs")
        expect(panel.get_by_role("listitem")).to_contain_text(re.compile("billing.*7 failed"))
        expect(panel).to_contain_text("2024-12-21 03:00 to 2024-12-27 03:00")
        children = page.get_by_role("list", name="Graph")
        expect(children).to_contain_text("billing7 runs undone")
        expect(page.get_by_role("button", name="Repair orders")).to_be_enabled()

        page.get_by_role("tab", name="History").click()
        expect(page.get_by_role("row").filter(has_text="region=eu")).to_contain_text(
            [f"{day} Dec 2024" for day in range(27, 20, -1)]
        )

        page.get_by_role("tab", name="Overview").click()
        panel.get_by_role("link", name="billing").click()
        expect(page.locator("h1")).to_contain_text("billing")
        page.get_by_role("tab", name="Periods").click()
        # The tab that is leaving has the same button.
        expect(page.get_by_role("gridcell").first).to_be_visible()
        panel.get_by_role("button", name="Give up").click()
        submit(page, "Mark 7 runs as skipped")
        expect(page.get_by_role("gridcell", name=": Skipped.")).to_have_count(7)
        expect(page.get_by_role("button", name="Give up")).to_have_count(0)
        expect(page.get_by_role("main")).not_to_contain_text("7 of 7 runs succeeded")
        assert node.post("/jobs/orders/repairs:preview", expect=200)["total"] == 0


def test_an_uncertain_period_runs_only_if_its_box_is_ticked(
    visit: VisitFactory, node: Tocsin
) -> None:
    day = "2024-03-30"
    with hanging_once() as service:
        job = {"schedule": {"cron": "0 3 30 3 *"}, "target": {"url": service.url, "timeout": 1}}
        node.create([{"name": "pay", "delivery": "at_most_once", **job}])
        node.post("/jobs/pay/trigger", {"fire_time": day}, expect=202)
        wait_until(lambda: node.get("/incidents")["items"], "it has timed out")
        dialog = open_run(visit().open("/jobs/pay"), "For a range")
        box = dialog.get_by_label("Repeat 1 run that may have succeeded")
        expect(dialog.get_by_role("button", name="Start 1 run")).to_be_enabled()
        expect(box).to_have_count(0)
        dialog.get_by_label("From").fill(day)
        dialog.get_by_label("To", exact=True).fill(day)
        expect(box).not_to_be_checked()
        expect(dialog.get_by_role("button", name="Nothing to run")).to_be_disabled()
        box.check()
        dialog.get_by_role("button", name="Start 1 run").click()
        wait_until(lambda: len(service.asked) == 2, "the call is repeated")
