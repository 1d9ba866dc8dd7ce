"""Chromium, driven by Playwright: the machine's own, because a test needs what users have.

Where there is one, the build without a window is taken: it needs a third of the time.
"""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager

from playwright.sync_api import Browser, sync_playwright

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
NAMES = ("chromium-headless-shell", "chromium", "chromium-browser", "google-chrome")


def chromium_path() -> str:
    """Where it is; raises ``AssertionError`` where it is not: `make` installs it as root."""
    for name in NAMES:
        found = shutil.which(name)
        if found is not None:
            return found
    raise AssertionError("these tests need Chromium: run `make chromium`, or install it")


@contextmanager
def chromium() -> Iterator[Browser]:
    """A browser that ends with the block."""
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=chromium_path(), args=FLAGS)
        yield browser
        browser.close()
