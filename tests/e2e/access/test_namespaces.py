"""The namespace is in the URL: tabs are independent, and links open the right namespace."""

import json
import re
from collections.abc import Iterator

import pytest
from playwright.sync_api import Page, expect

from tests.e2e.access.accounts import account_menu
from tests.e2e.api_calls import call
from tests.e2e.conftest import VisitFactory
from tests.support.delivery.listener import Listener, listening
from tests.support.processes.process import Receiver, Tocsin, wait_until


@pytest.fixture
def webhook() -> Iterator[Listener]:
    with listening() as listener:
        yield listener


@pytest.fixture(autouse=True)
def teams(node: Tocsin, receiver: Receiver, webhook: Listener) -> None:
    """`report` exists in two namespaces; in `payments`, `charge-cards` fails."""
    daily = {"schedule": {"every": "1d"}, "target": {"log": "x"}}
    for namespace in ("default", "payments"):
        call(node, namespace, "PUT", "/jobs/report", daily)
    call(node, "storage", "PUT", "/monitors/pg-nightly-backup", {"tags": ["team:data"]})
    channel = {"kind": "webhook", "settings": {"url": webhook.url()}}
    call(node, "payments", "PUT", "/channels/ops", channel)
    failing = {"target": {"url": receiver.url("/status?code=503")}, "retry": {"max_attempts": 1}}
    call(node, "payments", "PUT", "/jobs/charge-cards", daily | failing)
    call(node, "payments", "POST", "/jobs/charge-cards/trigger")
    wait_until(lambda: call(node, "payments", "GET", "/channels/ops")["last_delivery"], "an alert")


def switch(page: Page, namespace: str) -> None:
    page.get_by_role("combobox", name="Namespace").click()
    page.get_by_role("option", name=namespace).click()
    page.wait_for_url(f"**/ns/{namespace}/**")


@pytest.mark.exhaustive
def test_a_tab_acts_on_the_namespace_that_it_shows(visit: VisitFactory, node: Tocsin) -> None:
    look = visit()
    first = look.open("/")
    expect(first).to_have_url(f"{look.base}/ns/default")
    second = look.context.new_page()
    second.goto(f"{look.base}/jobs/report")
    switch(second, "payments")
    expect(second.locator("[data-job=charge-cards]")).to_be_visible()
    expect(second).to_have_title("Jobs · payments · Tocsin")

    first.bring_to_front()
    first.get_by_role("navigation", name="Pages").get_by_role("link", name="Jobs").click()
    link = first.locator("[data-job=report]").get_by_role("link", name="report")
    expect(link).to_have_attribute("href", f"/ns/default/jobs/{node.get('/jobs/report')['id']}")
    link.click()
    first.get_by_role("button", name="Pause", exact=True).click()
    expect(first.get_by_text("report paused")).to_be_visible()
    assert call(node, "default", "GET", "/jobs/report")["status"] == "paused"
    assert call(node, "payments", "GET", "/jobs/report")["status"] == "active"

    first.reload()
    first.get_by_role("button", name="Resume").click()
    expect(first.get_by_text("report resumed")).to_be_visible()
    expect(first.get_by_role("combobox", name="Namespace")).to_have_value("default")


def test_the_link_in_an_alert_opens_its_incident(visit: VisitFactory, webhook: Listener) -> None:
    url = json.loads(webhook.seen[0].body)["data"]["incident"]["url"]
    look = visit(viewport={"width": 390, "height": 844})
    assert url == f"{look.base}/ns/payments/incidents/1"
    for link in (url, f"{look.base}/incidents/1", f"{look.base}/incidents/1?namespace=payments"):
        look.page.goto(link)
        expect(look.page.get_by_role("heading", level=1)).to_contain_text("charge-cards")
        expect(look.page).to_have_url(url)
        header = look.page.get_by_role("banner")
        expect(header.get_by_role("combobox", name="Namespace")).to_have_value("payments")


@pytest.mark.exhaustive
def test_a_link_to_a_forbidden_namespace_survives_switching_the_key(
    visit: VisitFactory, node: Tocsin
) -> None:
    wrong, right = (
        node.post("/keys", {"name": f"{name}-team", "role": "viewer", "namespace": name})["key"]
        for name in ("storage", "payments")
    )
    page = visit(key=wrong).open("/ns/payments/incidents/1")
    expect(page.get_by_role("heading", level=1)).to_have_text("No access to payments")
    page.get_by_role("button", name="Switch account").click()
    page.get_by_role("button", name="Use an API key").click()
    page.get_by_role("textbox", name="API key").fill(right)
    page.get_by_role("button", name="Sign in").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("charge-cards")


@pytest.mark.exhaustive
def test_only_a_link_without_a_namespace_follows_a_name_elsewhere(visit: VisitFactory) -> None:
    look = visit()
    look.page.goto(f"{look.base}/monitors/pg-nightly-backup")
    expect(look.page).to_have_url(f"{look.base}/ns/storage/monitors/pg-nightly-backup")
    page = look.open("/ns/default/jobs/charge-cards")
    expect(page.get_by_role("heading", level=1)).to_have_text("Job not found")
    page.get_by_role("link", name="Open in payments").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("charge-cards")


@pytest.mark.exhaustive
def test_each_overview_has_its_own_figures_and_one_spans_all(visit: VisitFactory) -> None:
    look = visit()
    page = look.open("/ns/default")
    expect(page.get_by_test_id("verdict")).to_have_text("All systems operational")
    page.get_by_role("navigation").get_by_role("link", name="All namespaces").click()
    expect(page.get_by_role("region", name="storage")).to_contain_text("All systems operational")
    payments = page.get_by_role("region", name="payments")
    expect(payments).to_contain_text("1 of 1 failed")
    assert look.violations() == []
    payments.get_by_role("link", name="payments").click()
    # The rate covers the last 10 minutes.
    expect(page.get_by_test_id("verdict")).to_have_text(re.compile("is failing"))


@pytest.mark.exhaustive
def test_search_spans_kinds_and_namespaces(visit: VisitFactory) -> None:
    look = visit()
    page = look.open("/ns/default/cluster")
    page.keyboard.press("Control+k")
    for query, option in {
        "backup pg": "pg-nightly-backup Monitor in storage",
        "chrage": "charge-cards Job in payments",
        "ops": "ops webhook Channel in payments",
        "incident 1": "Incident 1 charge-cards Incident in payments",
        "team:data": "Monitors tagged team:data",
    }.items():
        page.get_by_label("Search resources and commands").fill(query)
        expect(page.get_by_role("option").first).to_have_accessible_name(re.compile(option))
    page.get_by_role("option").first.click()
    expect(page).to_have_url(f"{look.base}/ns/storage/monitors?tag=team%3Adata")

    page.get_by_role("button", name="Remove filter team:data").click()
    page.get_by_role("combobox", name="Filter by tag").click()
    page.get_by_role("option", name="team:data (1)").click()
    expect(page.get_by_role("button", name="Remove filter team:data")).to_be_visible()


def test_incidents_are_handled_by_keyboard(visit: VisitFactory) -> None:
    page = visit().open("/ns/payments/incidents")
    row = page.locator("[data-incident='1']")
    expect(row).to_be_visible()
    page.keyboard.press("j")
    expect(row).to_have_attribute("data-current", "true")
    page.keyboard.press("a")
    expect(row).to_contain_text("Acknowledged by")
    page.keyboard.press("Enter")
    page.wait_for_url("**/ns/payments/incidents/1")


@pytest.mark.exhaustive
@pytest.mark.parametrize("height", [800, 730])
def test_all_pages_of_the_sidebar_fit_into_a_low_window(visit, height):
    page = visit(viewport={"width": 1280, "height": height}).open("/jobs")
    expect(
        page.get_by_role("navigation").get_by_role("link", name="All namespaces")
    ).to_be_visible()
    expect(page.get_by_role("link", name="Settings")).to_be_in_viewport(ratio=1)
    expect(account_menu(page)).to_be_in_viewport(ratio=1)


@pytest.mark.exhaustive
def test_a_namespace_that_does_not_exist_says_so_until_its_first_key(visit, node):
    page = visit().open("/ns/payments/namespaces")
    warning = page.get_by_text("does not exist")
    expect(warning).to_have_count(0)
    page.get_by_role("button", name="New namespace").click()
    name = page.get_by_role("dialog").get_by_label("Name")
    for wrong, message in (("storage", "already exists"), ("Growth/EU", "Use up to 63")):
        name.fill(wrong)
        expect(page.get_by_role("dialog")).to_contain_text(message)
        expect(page.get_by_role("button", name="Continue")).to_be_disabled()
    name.fill("growth")
    name.press("Enter")
    expect(warning).to_contain_text("The namespace growth does not exist.")
    page.get_by_role("textbox", name="Name", exact=True).fill("growth-lead")
    page.get_by_role("button", name="Create key").click()
    expect(warning).to_have_count(0)
    assert {"name": "growth"} in node.get("/namespaces")["items"]


@pytest.mark.exhaustive
def test_snippets_name_the_namespace(visit):
    look = visit()
    page = look.open("/ns/payments/monitors")
    command = page.get_by_role("region", name="Command to create a monitor")
    expect(command).to_contain_text(" --namespace payments ")
    look.open("/ns/storage/monitors/pg-nightly-backup").get_by_text("tocsin exec").click()
    expect(page.get_by_role("region", name="For tocsin exec")).to_contain_text(
        " --namespace storage --monitor pg-nightly-backup "
    )


@pytest.mark.exhaustive
def test_a_search_for_an_incident_lists_it_before_its_silence(visit, node):
    call(node, "payments", "PUT", "/silences/incident-1-quiet", {})
    page = visit().open("/ns/payments")
    page.get_by_role("button", name="Search Ctrl K").click()
    page.get_by_role("dialog").get_by_role("textbox").fill("incident 1")
    expect(page.get_by_role("option").nth(1)).to_contain_text("incident-1-quiet")
    expect(page.get_by_role("option").first).to_contain_text("Incident 1")
