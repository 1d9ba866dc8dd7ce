"""What the pages say of a failure, and that they ask before a call that may do harm."""

import re
from datetime import UTC, datetime
from typing import Any

import pytest
from playwright.sync_api import Page, Route, expect

from tests.e2e.conftest import VisitFactory
from tests.e2e.periods.work_dialogs import open_run
from tests.support.processes.process import Receiver, Tocsin, now_ms, rfc3339, wait_until
from tocsin.domain.instant import DAY


@pytest.fixture
def payout(node: Tocsin, receiver: Receiver) -> str:
    """The id of an execution that failed, of a job that is delivered at most once."""
    failing = {"url": receiver.url("/status?code=500")}
    node.create(
        [
            {"name": "payout", "delivery": "at_most_once", "schedule": {"every": "1d"},
             "target": failing},
            {"name": "given-up", "schedule": {"every": "1d"}, "target": failing,
             "retry": {"max_attempts": 1}},
            {"name": "tried-again", "schedule": {"every": "1d"}, "target": failing,
             "retry": {"initial": "1h"}},
        ]
    )  # fmt: skip
    made = [node.post(f"/jobs/{name}/trigger", expect=202) for name in ("payout", "given-up")]
    wait_until(lambda: len(node.get("/executions", state="failed")["items"]) == 2, "both failed")
    node.post("/jobs/given-up/cancel", expect=200)
    return str(made[0]["id"])


def executions(node: Tocsin, job: str) -> int:
    return len(node.get("/executions", job=job)["items"])


def press_trigger(page: Page) -> None:
    page.get_by_role("button", name="Run…").click()


def press_t(page: Page) -> None:
    page.get_by_role("button", name="Run…").wait_for()
    page.keyboard.press("t")


def press_repeat(page: Page) -> None:
    open_run(page, "As on")


def press_in_the_list(page: Page) -> None:
    page.locator("[data-job=payout]").get_by_role("button", name="payout").click()
    page.get_by_role("menuitem", name="Run…").click()


def press_test_call(page: Page) -> None:
    page.get_by_role("button", name="Send test call").click()


@pytest.mark.parametrize(
    ("path", "press"),
    [
        ("/jobs/payout", press_trigger),
        pytest.param("/jobs/payout", press_t, marks=pytest.mark.exhaustive),
        pytest.param("/jobs?text=payout", press_in_the_list, marks=pytest.mark.exhaustive),
        pytest.param("/executions/{payout}", press_repeat, marks=pytest.mark.exhaustive),
        pytest.param("/jobs/payout/edit", press_test_call, marks=pytest.mark.exhaustive),
    ],
)
def test_a_call_that_may_do_harm_is_asked_for_first(
    visit: VisitFactory, node: Tocsin, receiver: Receiver, payout: str, path: str, press: Any
) -> None:
    page = visit().open(path.format(payout=payout))
    before, calls = executions(node, "payout"), receiver.count()
    press(page)
    dialog = page.get_by_role("dialog")
    expect(dialog).to_contain_text("at most once")
    dialog.get_by_role("button", name="Close").click()
    expect(dialog).to_have_count(0)
    assert (executions(node, "payout"), receiver.count()) == (before, calls)
    press(page)
    dialog.get_by_role("button", name=re.compile("Run now|Repeat|Send")).click()
    receiver.wait_for(calls + 1)


def test_it_is_said_whether_a_failure_is_tried_again(
    visit: VisitFactory, node: Tocsin, payout: str
) -> None:
    look = visit()
    page = look.open(f"/executions/{payout}")
    main = page.locator("main")
    expect(main).to_contain_text("No more retries are scheduled")
    expect(main).not_to_contain_text(re.compile("A retry is"))
    waits = node.post("/jobs/tried-again/trigger", expect=202)["id"]
    look.navigate(f"/executions/{waits}")
    expect(main).to_contain_text("A retry is")


@pytest.mark.exhaustive
def test_all_that_fail_are_those_that_the_headline_counts(
    visit: VisitFactory, node: Tocsin, payout: str
) -> None:
    page = visit().open("/")
    # The other one failed too, and was cancelled since.
    expect(page.get_by_test_id("verdict")).to_have_text("payout is failing")
    down = page.get_by_role("list", name="Needs attention").get_by_role("listitem")
    expect(down).to_have_count(1)
    page.keyboard.press("Control+k")
    page.get_by_role("option", name="Show failing jobs").click()
    expect(page.locator("[data-job]")).to_have_count(1)
    expect(page.locator("[data-job=payout]")).to_be_visible()
    page.get_by_role("button", name="Clear filters").click()
    expect(page.locator("[data-job=given-up]")).to_be_visible()


@pytest.mark.exhaustive
def test_days_without_history_are_no_days_without_fires(
    visit: VisitFactory, node: Tocsin, payout: str
) -> None:
    # A zone in which it is about noon, so that neither midnight nor a clock change moves a day.
    look = visit(timezone_id=f"Etc/GMT{datetime.now(UTC).hour - 12:+}")

    def older(route: Route) -> None:
        answer = route.fetch().json()
        if "items" in answer:
            answer["history_since"] = rfc3339(now_ms() - 5 * DAY)
        else:
            answer["created_at"] = rfc3339(now_ms() - 20 * DAY)
        route.fulfill(json=answer)

    job_id = node.get("/jobs/payout")["id"]
    look.page.route(re.compile(rf"/api/v1/jobs/(payout|{job_id})([?].*|/calendar.*)?$"), older)
    page = look.open("/jobs/payout")
    days = page.get_by_role("region", name="Table: Daily results").get_by_role("link")
    # Of the day on which history begins, a part is known.
    expect(days.filter(has_text="no runs")).to_have_count(5)
    expect(days.filter(has_text="no history")).to_have_count(78)
    looks = [
        days.filter(has_text=words).first.evaluate("one => getComputedStyle(one).backgroundColor")
        for words in ("no runs", "no history")
    ]
    assert looks[0] != looks[1]
