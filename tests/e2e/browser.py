"""Chromium, driven by Playwright: the machine's own, because a test needs what users have."""

import os
from collections.abc import Iterator
from contextlib import contextmanager

from playwright.sync_api import Browser, sync_playwright

from tests.suite.needs import CHROMIUM, require

FLAGS = [
    "--no-sandbox",
    "--disable-gpu",
    "--disable-software-rasterizer",
    "--js-flags=--no-opt --no-maglev",  # no page lives long enough to gain by optimising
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
