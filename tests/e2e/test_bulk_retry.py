"""Both bulk retries are paced, and send each failed run once."""

from collections import Counter
from datetime import datetime, timedelta
from itertools import pairwise

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import VisitFactory
from tests.support.process import Tocsin, wait_until
from tests.support.scale import sampled
from tests.support.service import Answer, answering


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
