"""Chromium, driven by Playwright: the machine's own, because a test needs what users have."""

import os
from collections.abc import Iterator
from contextlib import contextmanager

from playwright.sync_api import Browser, Page, sync_playwright

from tests.support.suite.needs import CHROMIUM, require

FLAGS = [
    "--no-sandbox",
    "--disable-gpu",
    "--disable-software-rasterizer",
    # No page lives long enough to gain by optimising, but the next page uses the same bytecode.
    "--js-flags=--no-opt --no-maglev --no-flush-bytecode --min-semi-space-size=16",
    # The tabs of a context share a process, and so its compiled code.
    "--process-per-site",
    "--renderer-process-limit=1",
    # Fewer processes: a new context costs a quarter less.
    "--in-process-gpu",
    "--enable-features=NetworkServiceInProcess2",
    "--disable-site-isolation-trials",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
]

PAUSE_MS = int(os.environ.get("TOCSIN_TEST_BROWSER_PAUSE", "0"))
"""A pause after each action, to expose tests that pass only while the page is still loading."""


@contextmanager
def chromium() -> Iterator[Browser]:
    """A browser that ends with the block."""
    require("chromium")
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(
            executable_path=CHROMIUM.path(), args=FLAGS, slow_mo=PAUSE_MS
        )
        yield browser
        browser.close()


def skip_pixels(page: Page) -> None:
    """Rasterize only a corner of the page, until it is resized. Layout and input are unchanged."""
    session = page.context.new_cdp_session(page)
    session.send("Emulation.setVisibleSize", {"width": 16, "height": 16})
