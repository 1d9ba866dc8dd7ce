"""Browser contexts that tests use in turn, so that the web UI is not compiled again for each.

A test gets a new tab, without cookies or storage. Only the caches of files and code remain. Their
keys are URLs, so nodes take turns on one port.
"""

import socket
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from typing import Any

from playwright.sync_api import Browser, BrowserContext, Page

from tests.support.processes.process import WAIT_TIMEOUT, free_port

STATIC = Path(__file__).parents[2] / "src/tocsin/ui/static"

DESKTOP = {
    "viewport": {"width": 1280, "height": 800},
    "timezone_id": "Europe/Berlin",
    "reduced_motion": "reduce",  # the CPU paints each frame of an animation
}

_MEDIA = {"color_scheme", "reduced_motion"}

_PRELOAD = """async names => {
  await Promise.all(names.map(name => new Promise((onload, onerror) => document.head.append(
    Object.assign(document.createElement('link'), {
      rel: name.endsWith('.js') ? 'modulepreload' : 'stylesheet',
      href: `/assets/${name}`, crossOrigin: '', onload, onerror})))));
}"""

_usual_port = cache(free_port)


def port_option() -> tuple[str, ...]:
    """The option that gives a node the usual port, unless another node has it."""
    try:
        with socket.create_server(("127.0.0.1", _usual_port())):
            return "--port", str(_usual_port())
    except OSError:
        return ()


class ContextPool:
    """Each context keeps one idle tab, which holds its renderer process and the compiled code."""

    def __init__(self, browser: Browser, init_script: str) -> None:
        self._browser = browser
        self._init_script = init_script
        self._idle_tabs: dict[bool, list[Page]] = defaultdict(list)

    @contextmanager
    def new_page(self, base: str, *, own_context: bool = False, **options: Any) -> Iterator[Page]:
        """Open a tab for the server at ``base``; takes the options of `Browser.new_context`.

        Ask for ``own_context`` to change the context, as `Page.clock` does.
        """
        is_usual = base == f"http://127.0.0.1:{_usual_port()}"
        if own_context or not is_usual or options.keys() - {"has_touch", "viewport", *_MEDIA}:
            with self._new_context(**options) as context:
                yield context.new_page()
            return
        with self._borrow(base, has_touch=options.get("has_touch", False)) as context:
            page = context.new_page()
            if "viewport" in options:
                page.set_viewport_size(options["viewport"])
            if media := {name: options[name] for name in _MEDIA & options.keys()}:
                page.emulate_media(**media)
            yield page

    def _new_context(self, **options: Any) -> BrowserContext:
        context = self._browser.new_context(**DESKTOP | options)
        context.set_default_timeout(1_000 * WAIT_TIMEOUT)
        context.add_init_script(self._init_script)
        return context

    @contextmanager
    def _borrow(self, base: str, *, has_touch: bool) -> Iterator[BrowserContext]:
        tabs = self._idle_tabs[has_touch]
        tab = tabs.pop() if tabs else _open_idle_tab(self._new_context(has_touch=has_touch), base)
        context = tab.context
        yield context
        for page in context.pages:
            if page != tab:
                page.close()
        context.clear_cookies()
        context.clear_permissions()
        context.set_offline(False)
        tab.evaluate("localStorage.clear()")
        assert tab.evaluate("Date === realDate"), "a test with a clock needs `own_context=True`"
        tabs.append(tab)


def _open_idle_tab(context: BrowserContext, base: str) -> Page:
    tab = context.new_page()
    tab.goto(f"{base}/manual/")  # A page of that origin that does not call the API.
    assets = [path.name for path in (STATIC / "assets").iterdir() if path.suffix in {".js", ".css"}]
    tab.evaluate(_PRELOAD, assets)
    tab.evaluate("() => { window.realDate = Date; }")
    return tab
