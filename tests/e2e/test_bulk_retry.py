"""Both bulk retries are paced, and send each failed run once."""

from collections import Counter
from datetime import datetime, timedelta
from itertools import pairwise

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import VisitFactory
from tests.e2e.layout import wait_for_transitions
from tests.support.process import Tocsin, wait_until
from tests.support.scale import sampled
from tests.support.service import Answer, answering, hanging_once


@pytest.mark.parametrize("button", sampled(["Retry failed", "Retry all"], "Retry failed"))
def test_retries_are_paced_and_skip_a_run_that_was_retried_singly(
    visit: VisitFactory, node: Tocsin, button: str
) -> None:
    name = button.lower().replace(" ", "-")

    def finish(path: str) -> str:
        started = f"/executions/{node.post(path, expect=202)['id']}"
        wait_until(lambda: node.get(started)["finished_at"], "it has run")
        return started

    with answering(lambda _: Answer(200, "ok")) as service:
        target = {"url": service.url, "body": {"at": "{{ fire_time_ms }}"}}
        job = {"schedule": {"every": "1d"}, "target": target, "retry": {"max_attempts": 1}}
        node.create([{"name": name, **job}])
        service.first += [Answer(503, "down")] * 4
        failed = [finish(f"/jobs/{name}/trigger") for _ in range(4)]
        (incident,) = wait_until(lambda: node.get("/incidents", subject=name)["items"], "it opens")
        finish(f"{failed[1]}/retry")

        paths = {
            "Retry failed": f"/executions?job={name}&state=failed",
            "Retry all": f"/incidents/{incident['number']}",
        }
        page = visit().open(paths[button])
        page.get_by_role("button", name=button).click()
        subject = "1 job" if button == "Retry failed" else name
        expect(page.get_by_role("dialog")).to_contain_text(f"3 executions of {subject} failed")
        page.get_by_label("Pace").select_option(label="10 per second")
        page.get_by_role("button", name="Retry every failure (3)").click()
        expect(page.get_by_text("3 retries scheduled")).to_be_visible()
        expect(page.get_by_role("dialog")).to_have_count(0)
        page.get_by_role("button", name=button).click()
        expect(page.get_by_role("dialog")).to_contain_text("No failures to retry")

        done = {"job": name, "state": "succeeded"}
        wait_until(lambda: len(node.get("/executions", **done)["items"]) == 4, "all have run")
        assert list(Counter(one.raw for one in service.asked).values()) == [2] * 4

    executions = node.get("/executions", job=name)["items"]
    assert len(executions) == 8
    for later, earlier in pairwise(datetime.fromisoformat(one["due"]) for one in executions[:3]):
        assert later - earlier >= timedelta(milliseconds=100)


@pytest.mark.parametrize("form", ["retry", "backfill"])
def test_an_uncertain_period_runs_only_if_its_box_is_ticked(
    visit: VisitFactory, node: Tocsin, form: str
) -> None:
    name, day = f"pay-{form}", "2024-03-30"
    with hanging_once() as service:
        job = {"schedule": {"cron": "0 3 30 3 *"}, "target": {"url": service.url, "timeout": 1}}
        node.create([{"name": name, "delivery": "at_most_once", **job}])
        node.post(f"/jobs/{name}/trigger", {"fire_time": day}, expect=202)
        (incident,) = wait_until(lambda: node.get("/incidents", subject=name)["items"], "it opens")
        look = visit()
        page = look.open(f"/incidents/{incident['number']}" if form == "retry" else f"/jobs/{name}")
        dialog = page.get_by_role("dialog")
        box = dialog.get_by_label("Repeat 1 uncertain period")
        if form == "retry":
            page.get_by_role("button", name="Retry all").click()
            idle, start = "Retry every failure (0)", "Retry every failure (1)"
        else:
            page.get_by_role("button", name="More").click()
            page.get_by_role("menuitem", name="Backfill").click()
            expect(dialog.get_by_role("button", name="Run 1 period")).to_be_enabled()
            expect(box).to_have_count(0)
            dialog.get_by_label("From").fill(day)
            dialog.get_by_label("To", exact=True).fill(day)
            expect(dialog).to_contain_text("0 of 1 period will run. Left out: 1 uncertain.")
            idle, start = "Start backfill", "Run 1 period"
        expect(box).not_to_be_checked()
        expect(dialog.get_by_role("button", name=idle)).to_be_disabled()
        wait_for_transitions(page)
        assert look.violations() == []
        box.check()
        dialog.get_by_role("button", name=start).click()
        wait_until(lambda: len(service.asked) == 2, "the call is repeated")
