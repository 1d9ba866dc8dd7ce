"""The web UI agrees with the other views on each story about what needs attention.

A story takes two weeks of simulated time, in which no browser can take part. The browser
therefore gets the responses that the simulated server gave at the story's end.
"""

import re
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import parse_qs, urlsplit

import pytest
from playwright.sync_api import expect

from tests.simulation.attention.stories import STORIES, play
from tests.simulation.components.office import run

MARKS = {"critical": "bad", "warning": "warn", "ok": "good"}
RECORDED = (
    "/attention:summary",
    "/namespaces:summary",
    "/pauses",
    "/undone",
    "/jobs?include=health",
    "/monitors?include=condition",
)


@pytest.fixture(scope="module")
def node(shared_node):
    """It serves the pages, and has nothing of its own to show."""
    return shared_node


def record(name):
    """Tell a story, and return the responses at its end by URL."""
    responses = {}

    async def story(site):
        await play(site, name)
        for url in RECORDED:
            responses[url] = await site.api("GET", url)

    # Playwright keeps an event loop running in this thread.
    with ThreadPoolExecutor(1) as other_thread:
        other_thread.submit(run, story).result()
    return responses


def replay(page, responses):
    def find(url):
        parts = urlsplit(url)
        included = "".join(f"?include={name}" for name in parse_qs(parts.query).get("include", ()))
        return responses.get(parts.path.removeprefix("/api/v1") + included)

    page.route(
        lambda url: find(url) is not None, lambda route: route.fulfill(json=find(route.request.url))
    )


@pytest.mark.exhaustive(
    except_for=[
        "a_job_fails",
        "a_job_waits_for_a_failed_parent",
        "a_monitor_misses_a_run",
        "a_failing_job_is_paused_and_forgotten",
    ]
)
@pytest.mark.parametrize("name", STORIES)
def test_the_pages_show_what_the_story_expects(visit, name):
    expected, look = STORIES[name], visit()
    replay(look.page, record(name))

    page = look.open("/")
    expect(page.get_by_test_id("verdict")).to_have_text(expected.headline)
    expect(page.locator(f".verdict .mark-{MARKS[expected.level]}")).to_be_visible()
    expect(page.locator(".verdict")).to_contain_text(expected.detail)
    rows = page.get_by_role("list", name="Needs attention").locator(".entry-name")
    link = re.compile(r"^(Incident \d+|View \w+)$")  # A row does not repeat the headline.
    expect(rows).to_have_text([link if row == expected.headline else row for row in expected.rows])

    for path, (health, label, _) in expected.labels.items():
        collection, subject = path.split("/")
        row = look.navigate(f"/{collection}").locator(f"[data-{collection[:-1]}={subject}]")
        badge = row.locator(f"[data-health={health}]")
        expect(badge).to_have_text(label)
        expect(row.locator("[data-health].tone-good")).to_have_count(int(label == "Up"))

    namespace = look.navigate("/namespaces").get_by_role("region", name="default")
    expect(namespace.locator(f".panel-head .tone-{MARKS[expected.level]}")).to_have_text(
        expected.headline
    )
