"""The editor simulates the next 12 months of a stored job."""

from playwright.sync_api import expect

FORTNIGHTLY = {"cron": "0 7 * * FRI", "repeat": {"weeks": 2, "from": "2024-01-05"}}


def test_an_unedited_job_has_no_errors_and_no_changes(visit, node, receiver):
    node.post("/jobs", {"name": "with-number", "schedule": FORTNIGHTLY, "target": {"log": "x"}})
    child = {"name": "child", "after": ["with-number"], "params": {"to": {"default": "all"}}}
    node.post("/jobs", child | {"target": {"url": receiver.url("/ok?to={{ param.to }}")}})
    look = visit()
    for name in ("with-number", "child"):
        year = look.navigate(f"/jobs/{name}/edit").get_by_role("region", name="Next 12 months")
        expect(year).to_contain_text("No schedule changes")
