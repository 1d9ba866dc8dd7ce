"""The audit log: its namespaces, filters, groups and export."""

import csv
import re

import pytest
from playwright.sync_api import expect

from tests.e2e.api_calls import call

JOB = {"schedule": {"every": "1d"}, "target": {"log": "x"}}


@pytest.mark.exhaustive
def test_entries_are_filtered_grouped_and_exported(visit, node):
    for namespace in ("payments", "default"):
        call(node, namespace, "PUT", "/jobs/sitemap", JOB)
    call(node, "default", "POST", "/jobs/sitemap/pause")
    first = call(node, "payments", "POST", "/jobs/sitemap/trigger")["id"]
    for _ in range(209):  # More than the first page holds.
        call(node, "payments", "POST", "/jobs/sitemap/trigger")
    call(node, "payments", "POST", f"/executions/{first}/retry")

    look = visit()
    page = look.open("/ns/payments/audit")
    rows = page.locator("tbody tr")
    expect(rows).to_have_text(
        [
            re.compile(r"payments.*Retried.*sitemap\s*new run: [\w-]+$"),
            re.compile(r"payments.*Triggered.*sitemap\s*Show 210 entries"),
            re.compile(r"payments.*Created.*sitemap", re.DOTALL),
        ]
    )
    page.get_by_role("button", name="Show 210 entries").click()
    expect(rows).to_have_count(3 + 100 + 1)
    page.get_by_role("button", name="Hide 210 entries").click()
    assert look.violations() == []

    page.get_by_label("All namespaces").click()
    page.get_by_label("Action", exact=True).fill("job.pause")
    page.keyboard.press("Enter")
    expect(rows).to_have_text([re.compile(r"default.*Paused.*sitemap")])
    page.get_by_label("Actor").fill("nobody")
    page.keyboard.press("Enter")
    expect(page.get_by_text("No entries match.")).to_be_visible()

    look.open("/ns/payments/audit?action=job")
    page.get_by_role("button", name="Export").click()
    with page.expect_download() as download:
        page.get_by_role("menuitem", name="CSV").click()
    assert download.value.suggested_filename == "audit-payments.csv"
    with download.value.path().open(encoding="utf-8-sig", newline="") as file:
        exported = [(row["namespace"], row["action"]) for row in csv.DictReader(file)]
    assert exported == [("payments", "job.trigger")] * 210 + [("payments", "job.create")]


def test_a_filter_keeps_an_earlier_one_that_is_not_rendered_yet(visit):
    look = visit()
    page = look.open("/audit")
    look.settle()
    # React schedules the render of a new URL through a message channel.
    page.evaluate("() => { MessagePort.prototype.postMessage = () => {}; }")
    for label, value in (("Actor", "admin"), ("Action", "job")):
        page.get_by_label(label, exact=True).fill(value)
        page.keyboard.press("Enter")
        expect(page).to_have_url(re.compile(f"{label.lower()}={value}"))
    assert page.url.endswith("/audit?actor=admin&action=job")


def test_an_ended_role_differs_from_a_granted_one_and_a_key_from_a_person(visit, node):
    node.post("/people", {"email": "ana@example.com", "role": "operator", "namespaces": ["shop"]})
    roles = {"roles": {"shop": None, "payments": "viewer"}}
    call(node, "default", "PATCH", "/people/ana@example.com", roles)
    look = visit()
    for namespace, change in {"shop": "operator → none", "payments": "none → viewer"}.items():
        row = look.open(f"/ns/{namespace}/audit").locator("tbody tr").first
        expect(row).to_contain_text(f"role: {change}")
        expect(row.locator("[data-label=Actor]")).to_have_text(re.compile("^key "))
