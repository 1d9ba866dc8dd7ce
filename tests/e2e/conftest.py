"""A real server with real jobs, and Chromium on its pages.

Each test has its own node. A module may override `node` with `shared_node` if each of its tests
changes only what it has created, and does not depend on what the others create.
"""

import os
import re
import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import BrowserContext, ConsoleMessage, Locator, Page, Request, expect

from tests.e2e.browser import chromium, skip_pixels
from tests.e2e.contexts import ContextPool, port_option
from tests.support.processes.process import KEY, WAIT_TIMEOUT, Receiver, Tocsin
from tocsin.node import databases

ROOT = Path(__file__).parents[2]
AXE = ROOT / "ui/node_modules/axe-core/axe.min.js"

WCAG = ("wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice")

LAG_MS = int(os.environ.get("TOCSIN_TEST_BROWSER_LAG", "0"))
"""Delays the page's timers, renders and requests, to expose tests that do not wait for them."""

LAG_SCRIPT = """lag => {
  const {setTimeout: later, fetch: send} = window;
  const post = MessagePort.prototype.postMessage;
  window.setTimeout = (run, ms = 0, ...rest) => later(run, ms + lag, ...rest);
  window.fetch = (...request) => new Promise(go => later(go, lag)).then(() => send(...request));
  // React schedules its renders through a message channel.
  MessagePort.prototype.postMessage = function (...message) {
    later(() => post.apply(this, message), lag / 2);
  };
}"""


KEEP_TOASTS = """new MutationObserver(changes => {
  for (const change of changes) for (const added of change.addedNodes) {
    if (added.nodeType !== Node.ELEMENT_NODE) continue;
    for (const one of [added, ...added.querySelectorAll('.toasts [role=alert]')]) {
      if (one.matches('.toasts [role=alert]'))
        one.dispatchEvent(new MouseEvent('mouseover', {bubbles: true}));
    }
  }
}).observe(document, {subtree: true, childList: true})"""
"""Hovers over each new toast, which stops the timer that would close it before a test sees it."""

_STOP_TIME = "{ const now = Date.now(); Date.now = () => now; window.setInterval = () => 0; }"


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    here = Path(__file__).parent
    for item in items:
        if item.path.is_relative_to(here):
            item.add_marker(pytest.mark.needs("chromium", "ui"))


@pytest.fixture(scope="package")
def contexts() -> Iterator[ContextPool]:
    """The contexts of one browser.

    It must end before any other test runs: Playwright keeps an event loop running in its thread.
    """
    expect.set_options(timeout=1_000 * WAIT_TIMEOUT)
    lag = f"({LAG_SCRIPT})({LAG_MS})" if LAG_MS else ""
    with chromium() as browser:
        yield ContextPool(browser, f"{KEEP_TOASTS}; {lag}")


@pytest.fixture(scope="module")
def home(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder of the module."""
    return tmp_path_factory.mktemp("e2e")


@pytest.fixture(scope="module")
def receiver(home: Path) -> Iterator[Receiver]:
    """Receives the calls."""
    started = Receiver(home)
    yield started
    started.close()


@pytest.fixture(scope="session")
def empty_database(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A migrated database. Copying it is cheaper than migrating one for each node."""
    path = tmp_path_factory.mktemp("empty") / "tocsin.db"
    databases.migrate(f"sqlite:///{path}")
    return path


@contextmanager
def running(node: Tocsin) -> Iterator[Tocsin]:
    """Run a node, which must not log a traceback."""
    if "--port" not in node.options:
        node.options += port_option()
    try:
        yield node.start()
    finally:
        node.close()
    assert "Traceback" not in node.whole_log()


NodeFactory = Callable[..., Tocsin]


@pytest.fixture
def start_node(
    tmp_path_factory: pytest.TempPathFactory, empty_database: Path
) -> Iterator[NodeFactory]:
    """Starts nodes without jobs; takes the options of `Tocsin`."""
    with ExitStack() as stack:

        def start(**options: Any) -> Tocsin:
            node = Tocsin(tmp_path_factory.mktemp("node"), **options)
            shutil.copyfile(empty_database, node.database)
            return stack.enter_context(running(node))

        yield start


@pytest.fixture
def node(start_node: NodeFactory) -> Tocsin:
    """The test's own node."""
    return start_node()


@pytest.fixture(scope="module")
def shared_node(home: Path, empty_database: Path) -> Iterator[Tocsin]:
    """One node for all tests of a module."""
    node = Tocsin(home, env={"TOCSIN_SECRET_SOURCES": f"*=file:{home}/secrets"})
    shutil.copyfile(empty_database, node.database)
    with running(node):
        yield node


@dataclass
class Visit:
    """A page of the server, and everything about it that must not happen."""

    page: Page
    base: str
    context: BrowserContext
    problems: list[str] = field(default_factory=list)
    """Errors of scripts, violations of the policy, and requests to other hosts."""

    def open(self, path: str) -> Page:
        """Go to a page and wait until it has its heading."""
        self.page.goto(self.base + path)
        self.page.locator("h1").first.wait_for()
        return self.page

    def navigate(self, path: str) -> Page:
        """Go to a page of the default namespace without loading the scripts again."""
        if self.page.url == "about:blank":
            self.open("/no-such-page")
        # By way of a known page, so that the previous page is not taken for the next.
        self.push("/no-such-page")
        heading = self.page.locator("h1").first
        expect(heading).to_have_text("Page not found")
        self.push(path)
        expect(heading).not_to_have_text("Page not found")
        return self.page

    def push(self, path: str) -> None:
        """Change the URL within the default namespace, without waiting for the page."""
        self.page.evaluate(
            """path => { history.pushState({idx: history.state.idx + 1}, '', path);
              dispatchEvent(new PopStateEvent('popstate', {state: history.state})); }""",
            f"/ns/default{path}",
        )

    def stop_time(self) -> None:
        """Keep responses from going stale and queries from polling. Timeouts still run."""
        self.page.add_init_script(_STOP_TIME)

    def settle(self) -> None:
        """Wait until the page has its heading and nothing is a placeholder any more."""
        expect(self.page.locator("body:has(h1):not(:has([aria-busy=true]))")).to_have_count(1)

    def violations(self, rules: Sequence[str] = WCAG) -> list[dict[str, Any]]:
        """What axe finds on the page as it is, by WCAG 2.2 AA and its best practices.

        While a dialog is open, only that is checked: nobody can use the page behind it.
        """
        if not self.page.evaluate("'axe' in window"):
            # Past the policy of the page, as the debugger may.
            self.page.evaluate(AXE.read_text("utf-8"))
        found = self.page.evaluate(
            """async (runOnly) => {
              const scope = [...document.querySelectorAll('[aria-modal=true]')].pop() ?? document;
              const {violations} = await axe.run(scope, {runOnly, resultTypes: ['violations'],
                selectors: false, preload: {assets: ['media']}});
              return violations.map(one => ({id: one.id, impact: one.impact,
                nodes: one.nodes.slice(0, 4).map(node => node.html.slice(0, 200)
                  + ' — ' + node.failureSummary.slice(0, 300))}));
            }""",
            list(rules),
        )
        return list(found)


def press_at_once(page: Page, keys: str) -> None:
    """Press letters in one go, where the page gives little time between them."""
    page.evaluate(
        """keys => { for (const key of keys) document.body.dispatchEvent(
            new KeyboardEvent('keydown', {key, bubbles: true, cancelable: true})); }""",
        keys,
    )


def type_at_once(field: Locator, text: str) -> None:
    """Type letter by letter, each of them seen by the page, with no time in between."""
    field.evaluate(
        """async (field, text) => {
          const {set} = Object.getOwnPropertyDescriptor(HTMLInputElement.prototype, 'value');
          field.focus();
          for (let end = 1; end <= text.length; end += 1) {
            set.call(field, text.slice(0, end));
            field.dispatchEvent(new InputEvent('input', {bubbles: true}));
            await new Promise(queueMicrotask);
          }
        }""",
        text,
    )


VisitFactory = Callable[..., Visit]


@pytest.fixture
def visit(contexts: ContextPool, request: pytest.FixtureRequest) -> Iterator[VisitFactory]:
    """Opens isolated tabs, signed in unless the key is `None`; none may have a problem."""
    visits: list[Visit] = []
    stack = ExitStack()

    def make(
        *, at: Tocsin | None = None, base: str = "", key: str | None = KEY, **options: Any
    ) -> Visit:
        base = base or f"http://127.0.0.1:{(at or request.getfixturevalue('node')).port}"
        page = stack.enter_context(contexts.new_page(base, **options))
        skip_pixels(page)
        if key is not None:
            answer = page.request.post(f"{base}/api/v1/session", data={"key": key})
            assert answer.ok, answer.text()
        made = Visit(page=page, base=base, context=page.context)

        def on_console(message: ConsoleMessage) -> None:
            # That a request was refused is shown on the page, and looked at there.
            expected = re.search(r"Failed to load resource|net::ERR_|EventSource", message.text)
            # Playwright cancels a tap whose element has moved, and then taps again.
            is_repeated_tap = message.text.startswith("Ignored attempt to cancel a touchstart")
            if message.type == "error" and not (expected or is_repeated_tap):
                made.problems.append(message.text)

        def on_request(sent: Request) -> None:
            if not sent.url.startswith((base, "data:", "blob:")):
                made.problems.append(f"asks another host: {sent.url}")

        page.on("console", on_console)
        page.on("pageerror", lambda error: made.problems.append(str(error)))
        page.on("request", on_request)
        visits.append(made)
        return made

    with stack:
        yield make
    assert [problem for one in visits for problem in one.problems] == []
