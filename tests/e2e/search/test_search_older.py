"""Lists whose filter finds nothing in the rows that a few requests examine."""

import re
from urllib.parse import parse_qs, urlsplit

import pytest
from playwright.sync_api import Route, expect

from tests.e2e.api_calls import call
from tests.support.scale import sampled

JOB = {"schedule": {"every": "1d"}, "target": {"log": "x"}}


@pytest.mark.exhaustive(except_for=["button-executions"])
@pytest.mark.parametrize(
    ("path", "request_url", "noun", "requests", "result"),
    [
        ("/jobs/sitemap?tab=history", r"/executions\?(?!.*retrying)", "runs", (28, 30), ".vrow"),
        ("/audit?action=job.create", r"/audit\?", "entries", (30, 32), "tbody tr"),
        ("/incidents?subject=sitemap", r"/incidents\?.*open=false", "incidents", (6, 9), None),
    ],
    ids=["executions", "audit", "incidents"],
)
@pytest.mark.parametrize("restart", sampled(["button", "shortcut"], "button"))
def test_a_search_stops_until_the_user_continues_it(
    visit, node, path, request_url, noun, requests, result, restart
):
    after_one_click, total = requests
    call(node, "default", "PUT", "/jobs/sitemap", JOB)
    call(node, "default", "POST", "/jobs/sitemap/trigger")
    cursors: list[int] = []

    def respond(route: Route) -> None:
        """Put empty pages before the server's first page, as a long history would."""
        url = route.request.url
        cursor = int(parse_qs(urlsplit(url).query).get("cursor", ["0"])[0])
        cursors.append(cursor)
        if cursor + 1 < total:
            route.fulfill(json={"items": [], "next_cursor": str(cursor + 1)})
        else:
            route.continue_(url=re.sub(r"&cursor=\d+", "", url))

    look = visit()
    look.stop_time()
    look.page.route(re.compile(f"/api/v1{request_url}"), respond)
    page = look.open(path)
    note = page.get_by_text(f"No matches so far. Older {noun} have not been searched yet.")
    no_match = page.get_by_text(re.compile("No (runs|entries|closed incidents)"))
    search = page.get_by_role("button", name=f"Search older {noun}")
    expect(note).to_be_visible()
    expect(no_match).to_have_count(0)
    assert set(cursors) == {0, 1, 2}

    with page.expect_response(re.compile(f"cursor={after_one_click - 1}$")):
        search.click()
    expect(search).to_be_enabled()
    assert max(cursors) == after_one_click - 1
    search.click()
    expect(page.locator(result) if result else no_match).to_have_count(1)
    expect(search).to_have_count(0)
    assert cursors[cursors.index(3) :] == list(range(3, total))

    # Neither a live event nor a reconnection repeats the search.
    cursors.clear()
    if noun == "runs":
        with page.expect_response(re.compile(r"/api/v1/jobs/sitemap\?include=health$")):
            call(node, "default", "POST", "/jobs/sitemap/trigger")
    with page.expect_response(re.compile(r"/api/v1/incidents\?open=true")):
        page.evaluate("for (const type of ['offline', 'online']) dispatchEvent(new Event(type))")
    assert look.violations() == []
    assert cursors == []

    if restart == "button":
        page.get_by_role("button", name="Back to the latest").click()
    else:
        page.keyboard.press("r")
    expect(note).to_be_visible()
    assert set(cursors) == {0, 1, 2}
