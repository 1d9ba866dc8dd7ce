"""Pools in the web UI."""

import re

from playwright.sync_api import expect

from tests.e2e.layout import assert_all_usable, light_or_all
from tests.support.processes.process import wait_until


@light_or_all
def test_from_a_waiting_execution_to_its_pool_and_a_higher_limit(
    visit, node, receiver, subtests, variants
):
    look = visit()
    page = look.open("/pools")
    page.get_by_role("link", name="New pool").click()
    page.get_by_role("textbox", name="Name", exact=True).fill("orders-db")
    page.get_by_role("button", name="Create pool").click()
    expect(page).to_have_url(re.compile("/pools/orders-db$"))

    shared = {"schedule": {"every": "30d"}, "pool": "orders-db"}
    hangs = {"url": receiver.url("/hang"), "timeout": "1h"}
    node.create([{"name": "backup", "target": hangs, **shared}])
    node.create([{"name": "report", "target": {"url": receiver.url()}, **shared}])
    holder = node.post("/jobs/backup/trigger", expect=202)["id"]
    wait_until(lambda: node.get("/pools/orders-db")["running"], "the backup runs")
    waiter = node.post("/jobs/report/trigger", expect=202)["id"]
    page.get_by_role("region", name="Waiting").get_by_role("link", name="report").click()
    expect(page.get_by_text("its slots are used by backup")).to_be_visible()

    page.get_by_role("link", name="orders-db").click()
    expect(page.get_by_role("region", name="Running")).to_contain_text("backup")
    paths = ["/pools", f"/executions/{waiter}", "/pools/orders-db"]
    assert_all_usable(look, paths, subtests, variants)
    page.get_by_role("button", name="Pause").click()
    expect(page.get_by_text("No attempt starts until the pool is resumed")).to_be_visible()
    page.get_by_role("button", name="Purge backlog").click()
    page.get_by_role("dialog").get_by_role("button", name="Purge", exact=True).click()
    wait_until(lambda: node.get(f"/executions/{waiter}")["reason"] == "purged", "it is purged")
    waiter = node.post("/jobs/report/trigger", expect=202)["id"]
    page.get_by_role("link", name="Edit").click()
    page.get_by_role("textbox", name="Concurrency").fill("2")
    page.get_by_role("button", name="Save changes").click()
    page.get_by_role("button", name="Resume").click()
    wait_until(lambda: node.get(f"/executions/{waiter}")["state"] == "succeeded", "the report ran")
    node.post(f"/executions/{holder}/cancel", expect=200)
