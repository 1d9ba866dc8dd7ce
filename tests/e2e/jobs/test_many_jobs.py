"""Marking and repairing the undone work of many jobs in the browser."""

import pytest
from playwright.sync_api import expect

from tests.support.channels.service import Answer, answering
from tests.support.processes.process import wait_until


@pytest.mark.exhaustive
@pytest.mark.slow
def test_many_jobs_are_marked_and_repaired_after_a_preview(visit, node):
    refused, paid = set(), []

    def respond(request):
        name = request.path.strip("/")
        if name in refused:
            paid.append(name)
            return Answer(200, "paid")
        refused.add(name)
        return Answer(504 if name.endswith("0") else 500, "down")

    refunds = [f"refund-{number:02}" for number in range(38)]
    names = [*refunds, *(f"reminder-{number}" for number in range(20))]
    job = {"schedule": {"on_demand": True}, "track": "every", "retry": {"max_attempts": 1}}
    with answering(respond) as service:
        for name in names:
            target, tags = {"url": f"{service.url}/{name}"}, [name.partition("-")[0]]
            node.create([{"name": name, "target": target, "tags": tags, **job}])
            node.post(f"/jobs/{name}/trigger", expect=202)
        wait_until(lambda: node.get("/undone")["total"] == len(names), "all have failed")
        page = visit().open("/undone")
        dialog = page.get_by_role("dialog")

        page.get_by_role("button", name="Mark many…").click()
        dialog.get_by_label("Tags").fill("reminder")
        expect(dialog).to_contain_text("20 runs of 20 jobs 18 Not done, 2 Check")
        dialog.get_by_role("button", name="Mark 20 runs as done").click()
        expect(dialog.get_by_role("status")).to_have_text("Marked 20 of 20 runs as done.")
        dialog.get_by_role("button", name="Done").click()

        page.get_by_role("button", name="Repair many…").click()
        dialog.get_by_label("Name").fill("refund-*")
        expect(dialog).to_contain_text("Left out: 4 runs of 4 jobs")
        page.keyboard.press("Escape")

        # More jobs than get checkboxes.
        page.get_by_role("link", name="Runs").first.click()
        page.get_by_role("button", name="Repair failed jobs").click()
        dialog.get_by_label("Also run the work in the state Check").check()
        dialog.get_by_role("button", name="Repair 38 runs").click()
        expect(dialog.get_by_role("status")).to_contain_text("Repairing 10 of 38 runs.")
        expect(dialog.get_by_role("status")).to_contain_text("38 of 38", timeout=120_000)
        wait_until(lambda: node.get("/undone")["total"] == 0, "the list is empty")
    assert sorted(paid) == refunds
