"""What goes wrong around a page: clocks, sessions, limits, slow networks, and hostile texts."""

import re
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import Request, Route, expect

from tests.e2e.access.accounts import choose_in_account_menu
from tests.e2e.conftest import NodeFactory, VisitFactory
from tests.e2e.contexts import STATIC
from tests.e2e.layout import FIRST_PAGE
from tests.e2e.routes import expect_page_of
from tests.support.processes.process import KEY, Receiver, Tocsin, now_ms, rfc3339, wait_until
from tests.support.scale import sampled
from tocsin.domain.instant import HOUR, MINUTE

EVIL = '<img src=x onerror="window.pwned=1"><script>window.pwned=1</script>'


@pytest.fixture(scope="module")
def evil() -> Iterator[str]:
    """The URL of a target that answers with markup."""

    class Answer(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            self.send_response(500)
            self.send_header("Content-Type", "text/html")
            self.send_header("Content-Length", str(len(EVIL)))
            self.end_headers()
            self.wfile.write(EVIL.encode())

        def log_message(self, *_: Any) -> None:
            """Say nothing."""

    server = HTTPServer(("127.0.0.1", 0), Answer)
    thread = threading.Thread(target=server.serve_forever, daemon=True)
    thread.start()
    yield f"http://127.0.0.1:{server.server_port}/"
    server.shutdown()
    thread.join()
    server.server_close()


def test_markup_in_whatever_is_shown_stays_text(
    visit: VisitFactory, node: Tocsin, evil: str
) -> None:
    node.create(
        [
            {
                "name": "evil",
                "description": EVIL,
                "schedule": {"every": "1h"},
                "target": {"url": evil, "headers": {"X-Evil": EVIL}, "body": {EVIL: EVIL}},
                "retry": {"max_attempts": 1},
                "tags": ["<b>bold</b>"],
                "metadata": {EVIL: EVIL},
            },
            # The list shows a description only for a job that is not failing.
            {
                "name": "described",
                "description": EVIL,
                "schedule": {"every": "30d"},
                "target": {"log": "x"},
            },
        ]
    )
    node.post("/jobs/evil/trigger", expect=202)
    failed = wait_until(
        lambda: node.get("/executions", job="evil", state="failed")["items"], "it has failed"
    )[0]
    look = visit()
    page = look.page
    for path, shown in (
        ("/jobs", EVIL),
        ("/jobs/evil", EVIL),
        ("/jobs/evil?tab=history", "500"),
        ("/jobs/evil?tab=definition", "onerror="),
        ("/jobs/evil/edit", "Edit evil"),
        (f"/executions/{failed['id']}", EVIL),
        ("/jobs?text=" + EVIL.replace('"', "%22") + "&tag=<b>x</b>", "<b>x</b>"),
        ("/executions?job=<b>x</b>", "<b>x</b>"),
        ("/jobs/<img src=x onerror=pwned=1>", "Job not found"),
        ("/audit", "evil"),
    ):
        look.navigate(path)
        look.settle()
        expect(page.locator("main")).to_contain_text(shown)
        assert page.locator("img[src=x], main script, main b:text-is('x')").count() == 0, path
        assert page.evaluate("window.pwned") is None, path


@pytest.mark.parametrize("hours", sampled([-5, 5], 5))
def test_fires_are_counted_down_by_the_clock_of_the_server(
    visit: VisitFactory, node: Tocsin, hours: int
) -> None:
    at = rfc3339(now_ms() + 3 * HOUR + 30 * MINUTE)
    node.client.put(
        "/api/v1/jobs/by-the-server", json={"schedule": {"at": at}, "target": {"log": "x"}}
    ).raise_for_status()
    look = visit(own_context=True)
    look.page.clock.install(time=(now_ms() + hours * HOUR) / 1_000)
    page = look.open("/jobs?text=by-the-server")
    expect(page.locator("[data-job=by-the-server] time").first).to_have_text(
        re.compile("^in 3h (29|30)m$")
    )


@pytest.mark.exhaustive
def test_a_distant_time_is_shown_in_years(visit: VisitFactory, node: Tocsin) -> None:
    node.client.put(
        "/api/v1/jobs/far-away",
        json={"schedule": {"at": rfc3339(now_ms() + 1_494 * 24 * HOUR)}, "target": {"log": "x"}},
    ).raise_for_status()
    page = visit().open("/jobs?text=far-away")
    time = page.locator("[data-job=far-away] time").first
    expect(time).to_have_text("in 4y 1mo")
    time.hover()
    expect(page.get_by_role("tooltip")).to_contain_text(re.compile(r"20\d\d-\d\d-\d\d \d\d:\d\d"))


@pytest.mark.exhaustive
def test_a_session_that_ends_while_somebody_types_loses_nothing(
    visit: VisitFactory, node: Tocsin
) -> None:
    key = node.post("/keys", {"name": "ends", "role": "editor"})
    look = visit(key=key["key"])
    page = look.open("/jobs/new")
    page.get_by_role("textbox", name="Name", exact=True).fill("typed-before")
    page.locator("summary", has_text="More options").click()
    page.get_by_label("Description").fill("a long text")
    page.get_by_role("button", name="More targets").click()
    page.get_by_text("Log", exact=True).click()
    page.get_by_role("textbox", name="Message").fill("said")

    def revoke(route: Route) -> None:
        node.client.delete(f"/api/v1/keys/{key['id']}").raise_for_status()
        route.continue_()

    # As the job is sent: any earlier, a preview could find out first and take the button away.
    page.route(re.compile(r"/api/v1/jobs$"), revoke, times=1)
    page.get_by_role("button", name="Create job").click()
    expect(page.get_by_role("textbox", name="API key")).to_be_visible()
    expect(page.get_by_text("Your unsaved changes are kept")).to_be_visible()
    page.get_by_role("textbox", name="API key").fill(KEY)
    page.get_by_role("button", name="Sign in").click()
    expect(page.get_by_role("textbox", name="Name", exact=True)).to_have_value("typed-before")
    expect(page.get_by_label("Description")).to_have_value("a long text")
    page.get_by_role("button", name="Create job").click()
    expect_page_of(page, node, "/jobs/typed-before")
    assert node.get("/jobs/typed-before")["target"]["log"] == "said"


@pytest.mark.parametrize("path", sampled(["/keys", "/secrets", "/audit", "/executions"], "/keys"))
def test_an_ended_session_leads_to_the_sign_in_page(
    visit: VisitFactory, node: Tocsin, path: str
) -> None:
    look = visit()
    page = look.open("/cluster")
    look.context.clear_cookies()
    link = page.get_by_role("navigation").locator(f"a[href='/ns/default{path.rstrip('/')}']")
    # Without waiting for the link: it is gone where a poll has found out first.
    link.evaluate_all("links => links[0]?.click()")
    expect(page.get_by_role("textbox", name="API key")).to_be_visible()


def test_who_signs_out_in_one_tab_is_asked_in_the_other(visit: VisitFactory, node: Tocsin) -> None:
    look = visit()
    page = look.open("/jobs")
    other = look.context.new_page()
    other.goto(look.base + "/jobs")
    other.get_by_role("heading", name="Jobs", exact=True).wait_for()
    choose_in_account_menu(page, "Sign out")
    expect(page.get_by_role("textbox", name="API key")).to_be_visible()
    # At once, and not when it asks for something next.
    expect(other.get_by_role("textbox", name="API key")).to_be_visible()


@pytest.mark.exhaustive
def test_back_and_forward_find_what_was_chosen(visit: VisitFactory, node: Tocsin) -> None:
    node.create(
        [
            {"name": f"kept-{number}", "schedule": {"every": "1d"}, "target": {"log": "x"}}
            for number in range(3)
        ]
    )
    look = visit()
    page = look.open("/jobs")
    page.get_by_label("Search jobs").fill("kept-1")
    expect(page.locator("[data-job]")).to_have_count(1)
    page.locator("[data-job=kept-1]").get_by_role("link", name="kept-1", exact=True).click()
    page.get_by_role("tab", name="History").click()
    expect(page).to_have_url(re.compile("tab=history"))
    page.go_back()
    path = f"/jobs/{node.get('/jobs/kept-1')['id']}"
    page.wait_for_url(re.compile(rf"/jobs\?text=kept-1$|{path}$"))
    if path in page.url:
        page.go_back()
    expect(page).to_have_url(re.compile(r"/jobs\?text=kept-1$"))
    expect(page.get_by_label("Search jobs")).to_have_value("kept-1")
    expect(page.locator("[data-job]")).to_have_count(1)
    page.go_forward()
    expect(page.get_by_role("heading", name="kept-1")).to_be_visible()


@pytest.mark.exhaustive
def test_a_rate_limit_is_reported_and_reading_continues(
    visit: VisitFactory, start_node: NodeFactory
) -> None:
    own = start_node(env={"TOCSIN_RATE_LIMIT": "6/day"})
    own.create([{"name": "often", "schedule": {"every": "1d"}, "target": {"log": "x"}}])
    look = visit(at=own)
    page = look.open("/jobs/often")
    csrf = look.context.request.get(look.base + "/api/v1/session").json()["csrf_token"]
    status = 0
    while status < 400:
        answer = look.context.request.post(
            look.base + "/api/v1/jobs/often/resume", headers={"Tocsin-CSRF": csrf}
        )
        status = answer.status
    assert status == 429
    page.get_by_role("button", name="Pause").click()
    # By the day: windows are those of the clock, and the end of a minute is never far.
    expect(page.get_by_role("alert").first).to_contain_text(
        re.compile("more than 6 writes in .*; try again in")
    )
    expect(page.locator("h1 [data-health]").first).to_be_visible()
    # Reading goes on.
    page.get_by_role("navigation", name="Pages").get_by_role("link", name="Jobs").click()
    expect(page.locator("[data-job=often]")).to_be_visible()


@pytest.mark.exhaustive
def test_an_unavailable_store_is_reported_and_retried(visit: VisitFactory, node: Tocsin) -> None:
    look = visit()
    look.stop_time()  # A poll would remove the error before the click.
    page = look.open("/cluster")
    down = {"on": True}

    def answer(route: Route) -> None:
        if not down["on"]:
            route.fallback()
            return
        route.fulfill(
            status=503,
            content_type="application/problem+json",
            body='{"detail": "the store did not answer; try again", "code": "store_unavailable"}',
        )

    page.route(re.compile(r"/api/v1/(jobs|executions)(\?|$)"), answer)
    page.get_by_role("navigation").get_by_role("link", name="Runs").click()
    said = page.get_by_role("alert").filter(has_text="the store did not answer")
    expect(said).to_be_visible()
    down["on"] = False
    said.get_by_role("button", name="Try again").click()
    expect(said).to_have_count(0)
    expect(page.get_by_role("table", name="Runs")).to_be_visible()


@pytest.mark.exhaustive
def test_the_layout_does_not_shift_when_a_slow_response_arrives(
    visit: VisitFactory, node: Tocsin
) -> None:
    node.client.put(
        "/api/v1/jobs/rests", json={"schedule": {"every": "1d"}, "target": {"log": "x"}}
    ).raise_for_status()
    look = visit()
    page = look.page
    held: list[Route] = []

    def hold(route: Route) -> None:
        held.append(route)

    page.route(re.compile(r"/api/v1/stats"), hold)
    page.goto(look.base + "/")
    # The frame and what has come already; of the rest the place.
    expect(page.get_by_text("Nobody will be notified when something fails")).to_be_visible()
    expect(page.get_by_role("region", name="Health")).to_contain_text("job")
    expect(page.locator("[aria-busy=true]").first).to_be_visible()
    before = page.get_by_role("region", name="Next runs").bounding_box()
    for route in held:
        route.continue_()
    page.unroute(re.compile(r"/api/v1/stats"))
    look.settle()
    after = page.get_by_role("region", name="Next runs").bounding_box()
    assert before is not None
    assert after is not None
    # What is read does not jump when the rest arrives.
    assert abs(after["y"] - before["y"]) < 2


def test_the_overview_fetches_little_and_in_parallel(visit: VisitFactory, node: Tocsin) -> None:
    node.create([{"name": "rests", "schedule": {"every": "1d"}, "target": {"log": "x"}}])
    look = visit()
    look.stop_time()
    page = look.page
    asked: list[Request] = []
    page.on("request", lambda one: asked.append(one))  # noqa: PLW0108  # Playwright marks it
    script: list[Route] = []

    def hold(route: Route) -> None:
        script.append(route)

    page.route(re.compile(r"/assets/first-.*\.js"), hold)
    of_data = "session|stats|cluster|attention|jobs|incidents|alerting|monitors|undone|restore|demo"
    wanted = re.compile(rf"/api/v1/({of_data}|executions|timeline)|/healthz|/readyz")

    def answered() -> set[str]:
        return {
            urlsplit(one.url).path
            for one in asked
            if wanted.search(one.url) and one.response() is not None
        }

    # While the script is held back, the data comes: it does not wait for the script.
    page.goto(look.base + "/", wait_until="commit")
    all_of_it = {
        "/api/v1/session",
        "/api/v1/stats",
        "/api/v1/cluster",
        "/api/v1/attention:summary",
        "/api/v1/restore",
        "/api/v1/demo",
        "/api/v1/incidents",
        "/api/v1/alerting",
        "/api/v1/undone",
        "/api/v1/timeline/report",
        "/api/v1/executions",
        "/healthz",
        "/readyz",
    }

    def only_the_script_is_missing() -> bool:
        page.evaluate("0")  # Playwright delivers events only during a call.
        return bool(script) and answered() == all_of_it

    wait_until(only_the_script_is_missing, "the data arrives")
    before = len(asked)
    script[0].continue_()
    expect(page.get_by_test_id("verdict")).to_have_text("All systems operational")
    expect(page.get_by_role("region", name="Next runs")).to_contain_text("rests")
    # When the script is there, nothing more is asked for before all is shown.
    late = {urlsplit(one.url).path for one in asked[before:]}
    assert {path for path in late if not path.startswith("/assets/")} <= {
        "/api/v1/events",
        "/favicon.svg",
    }
    assert not {path for path in late if path.endswith((".js", ".css"))}, late
    # Whatever is fetched is named in the page itself, fonts in its style.
    index = (STATIC / "index.html").read_text()
    files = [
        urlsplit(one.url).path
        for one in asked
        # A browser with a window fetches the tab's icon when it likes.
        if not (wanted.search(one.url) or "/api/" in one.url or "/favicon" in one.url)
    ]
    unnamed = [name for name in files if name != "/" and name not in index]
    assert all(name.endswith(".woff2") for name in unnamed), unnamed
    assert len(files) == len(set(files)), " ".join(files)
    assert len(files) <= 8, files
    sent = {
        urlsplit(one.url).path: one.sizes()["responseBodySize"]
        for one in asked
        if one.url.endswith((".js", ".css", ".woff2"))
    }
    scripts = sum(size for name, size in sent.items() if name.endswith(".js"))
    assert 100_000 < scripts < FIRST_PAGE, sent
    assert sum(sent.values()) < FIRST_PAGE + 120_000, sent


@pytest.mark.exhaustive
def test_a_schedule_below_the_minimum_interval_is_rejected_while_it_is_typed(
    visit: VisitFactory, start_node: NodeFactory, receiver: Receiver
) -> None:
    own = start_node(env={"TOCSIN_MIN_INTERVAL": "1m"})
    look = visit(at=own)
    page = look.open("/jobs/new")
    page.get_by_role("textbox", name="Name", exact=True).fill("seldom")
    page.get_by_role("textbox", name="URL").fill(receiver.url())
    page.get_by_text("Cron", exact=True).click()
    cron = page.get_by_label("Cron expression")
    cron.fill("*/20 * * * * *")
    # What it says is shown all the same, and that it will not be taken.
    expect(page.get_by_test_id("words")).to_contain_text("20 seconds")
    refused = page.get_by_test_id("refused")
    expect(refused).to_contain_text("Cannot be saved: the schedule runs as often as every 20s")
    expect(cron).to_have_attribute("aria-invalid", "true")
    assert look.violations() == []
    page.get_by_role("button", name="Create job").click()
    expect(page.get_by_text("Not saved. Fix 1 error.")).to_be_visible()
    expect(cron).to_be_focused()
    assert own.get("/jobs")["items"] == []
    page.get_by_text("Interval", exact=True).click()
    every = page.get_by_role("textbox", name="Every")
    every.fill("59s")
    expect(refused).to_contain_text("as often as every 59s")
    every.fill("1m")
    expect(refused).to_have_count(0)
    page.get_by_role("button", name="Create job").click()
    expect_page_of(page, own, "/jobs/seldom")
    # A job that has such a schedule from before keeps it.
    assert own.get("/jobs/seldom")["schedule"]["every"] == "1m"
