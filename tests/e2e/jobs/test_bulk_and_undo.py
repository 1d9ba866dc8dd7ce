"""A bulk action names what it touches, and Undo restores the earlier state or is not offered."""

import re

import pytest
from playwright.sync_api import expect

from tests.support.processes.process import wait_until

YEARLY = {"schedule": {"cron": "0 0 1 1 *"}, "target": {"log": "x"}, "track": "latest"}


def create(node, kind, names, **fields):
    items = [{"name": name, **(YEARLY if kind == "job" else {}), **fields} for name in names]
    node.post("/apply", {"resources": {f"{kind}s": items}}, expect=200)


def list_paused(node, kind):
    listed = node.get(f"/{kind}s", limit=1_000)["items"]
    return {item["name"] for item in listed if item["status"] == "paused"}


def ask(page, label):
    page.get_by_role("region", name="Bulk actions").get_by_role("button", name=label).click()
    return page.get_by_role("dialog")


@pytest.mark.parametrize("kind", ["job", "monitor"])
def test_all_matches_are_paused_and_resumed_within_the_rate_limit(visit, start_node, kind):
    node = start_node(env={"TOCSIN_RATE_LIMIT": "100/minute"})
    names = {f"sync-{number:03}" for number in range(230)}
    create(node, kind, [*names, "other"])
    page = visit(at=node).open(f"/{kind}s?text=sync")
    for label, past, paused in (("Pause", "paused", names), ("Resume", "resumed", set())):
        expect(page.get_by_label("Select sync-").first).to_be_visible()
        page.get_by_label("Select all matching").check()
        dialog = ask(page, label)
        expect(dialog).to_contain_text("sync-229")
        dialog.get_by_role("button", name=f"{label} 230 {kind}s").click()
        expect(page.get_by_text(f"230 {kind}s {past}")).to_be_visible()
        expect(page.get_by_role("button", name="Undo")).to_have_count(0)
        assert list_paused(node, kind) == paused


@pytest.mark.parametrize("kind", ["job", "monitor"])
def test_hidden_rows_and_those_left_alone_are_named(visit, node, kind):
    create(node, kind, ["held", "parked", "running"])
    create(node, kind, ["imported"], status="paused")
    node.post(f"/{kind}s:pause", {f"{kind}s": ["held"], "note": "New disks"}, expect=200)
    node.post(f"/{kind}s/parked/pause", {"note": "Ask the bank"}, expect=200)
    look = visit()
    page = look.open(f"/{kind}s")
    for name in ("held", "parked", "running", "imported"):
        page.get_by_label(f"Select {name}", exact=True).check()
    page.get_by_role("searchbox").fill("imported")
    expect(page.get_by_role("region", name="Bulk actions")).to_contain_text(
        "3 hidden by the filter"
    )
    dialog = ask(page, "Resume")
    expect(dialog).to_contain_text(re.compile(r"hides them: held, paused \w+ ago: “New disks”"))
    expect(dialog).to_contain_text(re.compile(r"bulk pause\): parked, paused .* “Ask the bank”"))
    expect(dialog).to_contain_text("Left alone (not paused): running")
    expect(dialog).to_contain_text("still do its work): imported")
    assert look.violations() == []
    dialog.get_by_role("button", name=f"Resume 1 {kind}").click()
    expect(page.get_by_text("held resumed")).to_be_visible()
    assert list_paused(node, kind) == {"imported", "parked"}

    ask(page, "Resume").get_by_label("Resume those too").check()
    dialog.get_by_role("button", name=f"Resume 2 {kind}s").click()
    expect(page.get_by_text(f"2 {kind}s resumed")).to_be_visible()
    assert list_paused(node, kind) == set()


def test_a_pause_with_an_end_takes_in_those_that_would_wake_sooner(visit, node):
    create(node, "job", ["brief"])
    node.post("/jobs/brief/pause", {"until": "1h"}, expect=200)
    page = visit(timezone_id="UTC").open("/jobs")
    page.get_by_label("Select brief").check()
    dialog = ask(page, "Pause")
    expect(dialog).to_contain_text("Left alone (paused already): brief")
    dialog.get_by_label("Until").fill("2099-01-08T08:00")
    dialog.get_by_role("button", name="Pause 1 job").click()
    expect(page.get_by_text("brief paused")).to_be_visible()
    assert node.get("/jobs/brief")["paused_until"] == "2099-01-08T08:00:00Z"


def test_what_is_refused_after_the_preview_is_named(visit, node):
    create(node, "job", ["first", "second"])
    page = visit().open("/jobs")
    page.get_by_label("Select first").check()
    page.get_by_label("Select second").check()
    dialog = ask(page, "Delete")
    confirm = dialog.get_by_role("button", name="Delete 2 jobs")
    confirm.wait_for()
    node.create([{"name": "child", "after": ["first"], "target": {"log": "x"}}])
    confirm.click()
    expect(dialog.get_by_role("alert")).to_contain_text("Not deleted (")
    expect(dialog.get_by_role("alert")).to_contain_text("): first")
    assert {job["name"] for job in node.get("/jobs")["items"]} == {"first", "child"}


def pause_until(page, day):
    page.get_by_role("button", name="More").click()
    page.get_by_role("menuitem", name="Pause until…").click()
    field = page.get_by_label("Date and time")
    offered = field.input_value()
    field.fill(f"{day}T08:00")
    page.get_by_role("dialog").get_by_role("button", name="Pause").click()
    return offered


def test_undo_restores_a_pause_as_it_was(visit, node):
    create(node, "job", ["report"])
    page = visit(timezone_id="UTC").open("/jobs/report")
    undo = page.get_by_role("button", name="Undo")
    pause = page.get_by_role("button", name="Pause", exact=True)
    pause.click()
    undo.click()
    wait_until(lambda: not list_paused(node, "job"), "it is active again")
    expect(pause).to_be_visible()  # Until then, Resume may belong to the first pause.

    node.post("/jobs/report/pause", {"until": "2099-01-06T08:00:00Z"}, expect=200)
    expect(page.get_by_role("button", name="Resume")).to_be_visible()
    assert pause_until(page, "2099-01-08") == "2099-01-06T08:00"
    undo.click()
    wait_until(
        lambda: "01-06" in node.get("/jobs/report").get("paused_until", ""), "its end is back"
    )

    expect(undo).to_have_count(0)
    page.get_by_role("button", name="Resume").click()
    expect(page.get_by_text("report resumed")).to_be_visible()
    expect(undo).to_have_count(0)


def test_undo_is_not_offered_for_a_pause_that_has_closed_an_incident(visit, node, receiver):
    failing = {"target": {"url": receiver.url("/status?code=500")}, "retry": {"max_attempts": 1}}
    create(node, "job", ["report"], **failing)
    node.post("/jobs/report/trigger", expect=202)
    wait_until(lambda: node.get("/incidents")["items"], "an incident opens")
    page = visit().open("/jobs/report")
    page.get_by_role("button", name="Pause", exact=True).click()
    expect(page.get_by_text("report paused")).to_be_visible()
    expect(page.get_by_role("button", name="Undo")).to_have_count(0)
