"""A page shows what is true now: while it loads, after a deletion or a rename, in a long list."""

import re
from urllib.parse import parse_qs, urlsplit

import pytest
from playwright.sync_api import expect

from tests.e2e.routes import ROUTES, expect_page_of
from tests.support.processes.process import wait_until
from tests.support.scale import sampled

JOB = {"schedule": {"every": "1d"}, "target": {"log": "x"}}
SLACK = {"token": "xoxb-1", "channel": "#ops", "api_url": "http://127.0.0.1:1"}
BODIES = {
    "jobs": JOB,
    "monitors": {},
    "channels": {"kind": "slack", "settings": SLACK, "enabled": False},
    "rules": {"when": {"tags": ["none"]}},
    "silences": {"when": {"tags": ["none"]}, "ends_at": "2099-01-01T00:00:00Z"},
    "boards": {"channel": "chat", "enabled": False},
    "digests": {"channel": "chat", "enabled": False},
    "calendars": {},
    "pools": {"concurrency": 1},
}
"""What creates the subject of a detail page. Runs and incidents cannot be created or deleted."""

DETAIL_ROUTES = [route for route in ROUTES if route.split("/")[1:2] == [":ref"]]
UUID = "[0-9a-f-]{36}"


@pytest.fixture(scope="module")
def node(shared_node):
    """Tests only read what `refs` has created, and create what they change."""
    return shared_node


@pytest.fixture(scope="module")
def refs(node, receiver):
    """By collection, an item that has a past."""
    node.post("/channels", {"name": "chat", **BODIES["channels"]})
    hook = {"kind": "webhook", "settings": {"url": receiver.url()}, "default": True}
    node.post("/channels", {"name": "hook", **hook})
    for kind in BODIES.keys() - {"jobs", "channels"}:
        node.post(f"/{kind}", {"name": "kept", **BODIES[kind]})
    failing = {"target": {"url": receiver.url("/status?code=500")}, "retry": {"max_attempts": 1}}
    every = {"schedule": {"every": "1s"}, "track": "every"}
    node.post("/jobs", {"name": "kept", **failing, **every})
    wait_until(lambda: node.get("/undone")["total"], "a run has failed")
    node.post("/jobs/kept/pause", expect=200)
    node.post("/jobs", {"name": "child", "after": ["kept"], "target": {"log": "x"}})
    node.post("/monitors", {"name": "dependent", "parent": "kept"})
    node.post("/monitors/kept/reports", {"status": "failed"}, expect=202)
    wait_until(lambda: node.get("/channels/hook/deliveries")["items"], "an alert is sent")
    return dict.fromkeys(BODIES, "kept") | {
        "channels": "hook",
        "executions": node.get("/executions", state="failed")["items"][0]["id"],
        "incidents": str(node.get("/incidents")["items"][0]["number"]),
    }


@pytest.fixture(params=sampled(["jobs and monitors", "the others"], "jobs and monitors"))
def pages(request, refs):
    """The paths of pages, each with an existing item in it."""
    paths = [
        "/" + route.replace(":ref", refs.get(route.partition("/")[0], ""))
        for route in ["", *ROUTES, "monitors/dependent", "jobs/child", "jobs/kept?tab=periods"]
        if not route.startswith(("start", "sign-in"))
    ]
    main = {"/jobs/kept", "/monitors/kept"}
    return [path for path in paths if (path in main) == (request.param == "jobs and monitors")]


def refuse(page, path, status):
    problem = {"status": status, "detail": "refused"}
    page.route(
        re.compile(rf"/api/v1{path}(\?|$)"), lambda sent: sent.fulfill(status=status, json=problem)
    )


@pytest.mark.parametrize("route", sampled(DETAIL_ROUTES, "jobs/:ref", "rules/:ref"))
def test_an_open_page_says_that_its_subject_is_unreadable_or_deleted(visit, node, refs, route):
    kind = route.partition("/")[0]
    ref = refs[kind]
    if kind in BODIES:
        ref = "edited" if route.endswith("/edit") else "shown"
        node.post(f"/{kind}", {"name": ref, **BODIES[kind]})
    look = visit(own_context=True)
    page = look.page
    page.clock.install()
    look.open("/" + route.replace(":ref", ref))
    look.settle()

    def expect_heading(text):
        def has_polled():
            page.clock.fast_forward(60_000)
            return re.search(text, page.locator("h1").first.inner_text())

        wait_until(has_polled, f"the heading says {text}")

    refuse(page, f"/{kind}/{ref}", 403)
    expect_heading("No access to this")
    page.unroute_all()
    if kind in BODIES:
        node.client.delete(f"/api/v1/{kind}/{ref}").raise_for_status()
    else:
        refuse(page, f"/{kind}/{ref}", 404)
    expect_heading("was deleted")
    expect(page.get_by_role("main").get_by_role("button")).to_have_count(0)


def test_a_form_whose_subject_is_deleted_keeps_its_unsaved_changes(visit, node):
    node.post("/pools", {"name": "typed", **BODIES["pools"]})
    page = visit().open("/pools/typed/edit")
    page.get_by_label("Description").fill("A long thought")
    node.client.delete("/api/v1/pools/typed").raise_for_status()
    expect(page.get_by_role("main").get_by_role("alert")).to_contain_text("This pool was deleted")
    expect(page.get_by_label("Description")).to_have_value("A long thought")


NOTHING = re.compile(r"\b(?:No|None|Nobody|nobody|Nothing|Never)\b[^\n.]*")


def test_no_page_says_none_while_it_loads(visit, pages, subtests):
    look = visit()
    page = look.open("/no-such-page")
    held = []

    def hold(sent):
        held.append(sent)

    page.route(re.compile("/api/v1/(?!session|events)"), hold)
    look.stop_time()

    def statements():
        page.evaluate("new Promise(done => requestAnimationFrame(() => setTimeout(done, 50)))")
        return set(NOTHING.findall(page.get_by_role("main").inner_text()))

    for path in pages:
        with subtests.test(path):
            held.clear()
            page.goto(f"{look.base}/ns/default{path}")
            said = set()
            # Each round answers the waiting requests, whose responses may start further ones.
            while True:
                said |= (latest := statements())
                is_loading = page.locator("[aria-busy=true]").count()
                if not (held or is_loading) and page.locator("h1").count():
                    break
                while held:
                    sent = held.pop()
                    sent.fulfill(response=sent.fetch())
            assert said <= latest | statements()


def test_links_to_jobs_and_monitors_lead_to_their_ids(visit, pages, subtests):
    look = visit()
    for path in pages:
        with subtests.test(path):
            page = look.navigate(path)
            look.settle()
            links = page.locator("main a").evaluate_all("links => links.map(link => link.href)")
            by_name = re.compile(f"/(jobs|monitors)/(?!{UUID}|new\\b|-/)")
            here = urlsplit(page.url).path
            assert [
                link for link in links if by_name.search(link) and urlsplit(link).path != here
            ] == []


def test_a_run_links_to_its_job_after_another_has_taken_the_name(visit, node):
    node.post("/jobs", {"name": "invoice", **JOB})
    run = node.post("/jobs/invoice/trigger", expect=202)["id"]
    node.client.patch("/api/v1/jobs/invoice", json={"name": "invoice-v2"}).raise_for_status()
    node.post("/jobs", {"name": "invoice", **JOB})
    page = visit().open(f"/executions/{run}")
    page.locator("h1").get_by_role("link").click()
    expect_page_of(page, node, "/jobs/invoice-v2")


def test_the_history_of_a_deleted_job_opens_from_its_run(visit, node):
    node.post("/jobs", {"name": "retired", **JOB})
    run = node.post("/jobs/retired/trigger", expect=202)["id"]
    node.client.delete("/api/v1/jobs/retired").raise_for_status()
    page = visit().open(f"/executions/{run}")
    page.get_by_role("main").get_by_role("link", name="History").click()
    expect(page.locator("h1")).to_have_text("This job was deleted")
    page.get_by_role("link", name="View its runs").click()
    expect(page.locator(f"a[href$='/executions/{run}']").first).to_be_visible()


@pytest.mark.parametrize("kind", sampled(["jobs", "monitors"], "monitors"))
def test_the_name_new_opens_from_the_list_and_the_search(visit, node, kind):
    node.post(f"/{kind}", {"name": "new", **BODIES[kind]})
    look = visit()
    page = look.open(f"/{kind}")
    page.get_by_role("main").get_by_role("link", name="new", exact=True).click()
    expect_page_of(page, node, f"/{kind}/new")
    look.navigate("/pools")
    page.keyboard.press("Control+k")
    page.get_by_label("Search resources and commands").fill(f"{kind[:-1]} new")
    page.get_by_role("option", name=re.compile(f"^new.*{kind[:-1].title()}")).click()
    expect_page_of(page, node, f"/{kind}/new")


LISTS = {
    "/jobs": ["/jobs"],
    "/jobs/{ref}/periods": [],
    "/jobs/{ref}/periods:grid": ["/jobs/kept?tab=periods"],
    "/jobs/{ref}/executions": [],
    "/executions": ["/executions", "/jobs/kept?tab=history"],
    "/undone": ["/undone"],
    "/monitors": ["/monitors"],
    "/monitors/{ref}/reports": ["/monitors/kept"],
    "/monitors/{ref}/transitions": ["/monitors/kept"],
    "/incidents": ["/incidents#open=true", "/incidents#open=false"],
    "/channels/{name}/deliveries": ["/channels/hook"],
    "/keys": ["/keys"],
    "/audit": ["/audit"],
    "/timeline/report": [],  # The timeline has its rows as lanes.
}
"""By API route, the pages that list it. A fragment tells two lists of a page apart."""


def test_each_route_with_a_cursor_has_its_lists(node):
    paths = node.client.get("/api/openapi.json").json()["paths"]
    assert LISTS.keys() == {
        path.removeprefix("/api/v1")
        for path, methods in paths.items()
        for parameter in methods.get("get", {}).get("parameters", ())
        if parameter["name"] == "cursor"
    }


API_OF_LIST = [f"{api} {path}" for api, paths in LISTS.items() for path in paths]


@pytest.mark.parametrize("case", sampled(API_OF_LIST, "/keys /keys"))
def test_a_list_reads_or_offers_its_next_page(visit, refs, case):
    api, path = case.split()
    path, _, filtered = path.partition("#")
    cursors = []

    def add_a_page(sent):
        if cursor := parse_qs(urlsplit(sent.request.url).query).get("cursor"):
            cursors.extend(cursor)
            first = sent.fetch(url=sent.request.url.replace("cursor=more", "")).json()
            sent.fulfill(json=first | {"items": [], "next_cursor": None})
        else:
            sent.fulfill(json=sent.fetch().json() | {"next_cursor": "more"})

    look = visit()
    pattern = re.sub(r"\{\w+\}", "[^/]+", api)
    look.page.route(re.compile(rf"/api/v1{pattern}($|\?.*{filtered})"), add_a_page)
    main = look.open(path).get_by_role("main")
    more = main.get_by_role("button", name=re.compile(r"more|older|show all", re.IGNORECASE))

    def has_read_on():
        if not cursors and more.count():
            more.last.dispatch_event("click")
        # The longest lists have no button, and read on as they are scrolled.
        look.page.evaluate("scrollTo(0, document.body.scrollHeight)")
        return cursors

    assert set(wait_until(has_read_on, "the next page is read")) == {"more"}
    look.page.unroute_all(behavior="ignoreErrors")
