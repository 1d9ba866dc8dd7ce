"""The morning after an outage, in the browser."""

import re

from playwright.sync_api import expect

from tests.e2e.periods.work_dialogs import finish_repair
from tests.support.processes.missed_night import after_an_outage
from tests.support.processes.process import wait_until


def test_from_the_overview_to_the_late_run_and_the_repair(visit, tmp_path):
    with after_an_outage(tmp_path) as (node, _):
        look = visit(at=node)
        page = look.open("/")
        sentence = r"In the last 24 hours, Tocsin was down for 4h\w*, 1 run did not start and 1 run"
        page.get_by_role("link", name=re.compile(sentence)).click()
        expect(page.get_by_role("list", name="Outages and pauses")).to_contain_text("1 late")
        expect(page.locator("[data-lane] .lane-name")).to_have_text(["backup", "invoices", "fine"])
        late = page.locator("[data-lane=invoices]")
        expect(late).to_contain_text(re.compile(r"1 due1 done1 late0 not done.*started.*, outage"))
        expect(page.get_by_role("button", name=re.compile("^Repair"))).to_have_count(1)
        assert look.violations() == []

        late.locator("[data-mark=late]").click()
        expect(page.get_by_text("It started late. Tocsin was down for 4h")).to_be_visible()
        for job in ("invoices", "backup"):
            runs = look.open(f"/jobs/{job}").get_by_role("region", name="Recent runs")
            expect(runs).to_contain_text("Tocsin was down for 4h")

        look.open("/timeline").get_by_role("button", name="Repair backup").click()
        page.get_by_role("dialog").get_by_role("checkbox").first.check()
        finish_repair(page, 1)
        expect(page.locator("[data-lane=backup]")).to_contain_text("outage, then repaired")


def test_a_poll_that_outlasts_its_interval_says_so_on_its_page(visit, node, receiver):
    target = {"url": receiver.url("/slow?ms=5000")}
    node.create([{"name": "poll", "schedule": {"every": "1s"}, "target": target}])

    def has_outgrown():
        return any(row["outgrows_interval"] for row in node.get("/timeline/report")["items"])

    wait_until(has_outgrown, "it has skipped most of its times")
    page = visit().open("/jobs/poll")
    expect(page.get_by_text("because its runs outlast its interval")).to_be_visible()
    assert node.get("/incidents")["items"] == []
