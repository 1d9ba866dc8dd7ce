"""Finds the controls of all pages, and uses them while the browser withholds all changes."""

import re
from collections.abc import Iterator
from unittest.mock import Mock
from urllib.parse import urlsplit

from playwright.sync_api import Locator, Page

from tests.e2e.conftest import ROOT, Visit
from tests.support.processes.process import wait_until
from tocsin.api.app import create_api
from tocsin.api.auth.route_requirements import RoutePermission, get_route_permission
from tocsin.domain.access.permissions import Action

CONTROLS = (
    "main :is(button, a.mantine-Button-root):not(form [type=button]:not(.editor-foot *), "
    ".chip, .tag, .sort, .copy, [role=tab], [aria-label='Clear selection']):visible"
)
CONFIRM = "[role=dialog] :is([type=submit], .mantine-Group-root > .mantine-Button-root:last-child)"
OPENS_A_FORM = re.compile("New (?!channel)|Edit|Duplicate")
LABELS = """controls => controls
  .filter(control => !control.matches(':disabled, [data-disabled]'))
  .map(control => control.ariaLabel ?? control.innerText.trim())"""
MENU = "document.querySelector('[role=menu]')"
HEADING = "document.querySelector('h1')?.textContent"
WITHHELD = "withheld for this test"

Control = tuple[str, ...]
"""A page, a button's label and, if that opens a menu, the label of an item."""


def create_resources(node, receiver):
    """Something of each kind in each state that has other buttons, as references by collection."""
    ours = {"tags": ["ours"]}
    job = {"schedule": {"every": "1d"}, "target": {"url": receiver.url("/status?code=500")}} | ours
    documents = {
        "channels/ops": {"kind": "webhook", "settings": {"url": receiver.url()}},
        "rules/first": {},
        "rules/second": {},
        "silences/always": {"when": {"names": ["nothing"]}},
        "digests/weekly": {"channel": "ops"},
        "pools/open": {"concurrency": 1},
        "pools/stopped": {"concurrency": 1},
        "secrets/TOKEN": {"value": "made-up"},
        "limits/default": {"max_jobs": 100},
        "jobs/failing": job | {"retry": {"max_attempts": 1}},
        "jobs/paused": job,
        "jobs/waiting": job | {"pool": "stopped"},
        "monitors/running": ours,
        "monitors/paused": ours,
    }
    for path, body in documents.items():
        node.client.put(f"/api/v1/{path}", json=body).raise_for_status()
    node.post("/runners", {"name": "host"})
    node.post("/monitors/running/reports", {"status": "started"}, expect=202)
    for path in (
        *("pools/stopped/pause", "jobs/paused/pause", "monitors/paused/pause", "jobs/waiting/skip"),
    ):
        node.post(f"/{path}", expect=200)
    runs = [node.post(f"/jobs/{name}/trigger", expect=202)["id"] for name in ("failing", "waiting")]
    wait_until(lambda: node.get("/incidents")["items"], "an incident opens")
    references = {"executions": runs, "incidents": ["1"]}
    for path in documents:
        collection, name = path.split("/")
        references.setdefault(collection, []).append(name)
    return references


def pages(references: dict[str, list[str]]) -> Iterator[str]:
    """The UI's routes, except redirects. A parameter is filled in with each such resource."""
    routes = "".join(path.read_text() for path in (ROOT / "ui/src").rglob("routes.ts*"))
    yield "/"
    for route in re.findall(r'path: "(?!sign-in|\w+/-/)(\w[^"]*)"', routes):
        names = references.get(route.split("/")[0], []) if ":" in route else [""]
        for name in names[:1] if route.endswith("/edit") else names:
            yield "/" + re.sub(r":\w+", name, route)


class Explorer:
    """Uses the controls of pages, and records the permissions of the changes that they request."""

    def __init__(self, look: Visit) -> None:
        self.look, self.page = look, look.page
        self.required: list[RoutePermission] = []
        self.sent: list[str] = []
        self._routes = create_api(Mock(version="0", ui=None, demo=False, compat=None)).routes
        look.stop_time()
        self.page.add_init_script(
            """{ const send = fetch; window.requests = 0;
              window.fetch = (...request) => { requests += 1;
                return send(...request).finally(() => { requests -= 1; }); }; }"""
        )
        self.page.route("**/api/v1/**", self._withhold_changes)
        look.open("/no-such-page").add_style_tag(content="body { opacity: 0 }")  # Saves painting.

    def _withhold_changes(self, intercepted) -> None:
        method, path = intercepted.request.method, urlsplit(intercepted.request.url).path
        if method != "GET" and not re.search(r":preview|dry_run=true", intercepted.request.url):
            route = next(
                route
                for route in self._routes
                if method in getattr(route, "methods", ()) and route.path_regex.match(path)
            )
            permission = get_route_permission(route.endpoint)
            if permission.action is not Action.READ:
                self.required.append(permission)
                self.sent.append(f"{method} {path}")
                intercepted.fulfill(status=409, json={"detail": WITHHELD})
                return
        intercepted.fallback()

    def _wait(self) -> None:
        self.page.evaluate(
            """async () => { for (let idle = 0; idle < 3; idle = requests ? 0 : idle + 1)
              await new Promise(go => requestAnimationFrame(() => setTimeout(go))); }"""
        )

    def _click(self, controls: Locator, label: str) -> None:
        found = controls.evaluate_all(
            """(controls, label) => controls.findIndex(control => !control.disabled
              && (control.ariaLabel ?? control.innerText.trim()) === label)""",
            label,
        )
        assert found >= 0, (self.page.url, label)
        self.press(controls.nth(found))

    def press(self, control: Locator) -> None:
        control.evaluate("control => control.click()")
        self._wait()

    def open(self, path: str) -> Page:
        """Show a page without dialogs, and with all its rows selected."""
        self.page.locator(".mantine-Modal-close").evaluate_all("all => all.map(x => x.click())")
        self.page.wait_for_function("() => !document.querySelector('[role=dialog]')")
        if not self.page.url.endswith(f"/ns/default{path}"):
            self.look.push("/no-such-page")
            self.page.wait_for_function(f"() => {HEADING} === 'Page not found'")
            self.look.push(path)
            self.page.wait_for_function(f"() => {HEADING} !== 'Page not found'")
            self._wait()
        select_all = self.page.get_by_label("Select all matching")
        select_all.evaluate_all("([box]) => box && !box.checked && box.click()")
        return self.page

    def available(self, path: str) -> set[Control]:
        """The enabled buttons of a page, and the enabled items of its menus."""
        buttons, items = self.open(path).locator(CONTROLS), self.page.get_by_role("menuitem")
        menus = buttons.and_(self.page.locator("[aria-haspopup=menu]")).evaluate_all(LABELS)
        found: set[Control] = {(path, x) for x in buttons.evaluate_all(LABELS) if x not in menus}
        for menu in menus:
            self._click(buttons, menu)
            self.page.wait_for_function(f"() => {MENU}")
            found |= {(path, menu, item) for item in items.evaluate_all(LABELS)}
            self.page.locator("main").dispatch_event("mousedown")
            self.page.wait_for_function(f"() => !{MENU}")
        return found

    def use(self, control: Control) -> RoutePermission | None:
        """Click a control, and submit the form or dialog that it opens."""
        path, button, *item = control
        # The previous control may still navigate.
        wait_until(lambda: button in self.open(path).locator(CONTROLS).evaluate_all(LABELS), button)
        self.required.clear()
        self.sent.clear()
        self._click(self.page.locator(CONTROLS), button)
        if item:
            self.page.wait_for_function(f"() => {MENU}")
            self._click(self.page.get_by_role("menuitem"), item[0])
        submit = self.page.locator(CONFIRM)
        if OPENS_A_FORM.match(control[-1]):
            submit = self.page.locator("[type=submit]")
            submit.last.wait_for()
        if not self.required and submit.count():
            self.press(submit.last)
        return self.required[0] if self.required else None
