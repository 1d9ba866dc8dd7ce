"""The routes that the web UI declares, and the addresses that its links have."""

import re

from playwright.sync_api import Page, expect

from tests.e2e.conftest import ROOT
from tests.support.processes.process import Tocsin

ROUTES = [
    path
    for file in ("routes.tsx", "alerts/routes.ts")
    for path in re.findall(r'path: "([a-z][^"]*)"', (ROOT / "ui/src" / file).read_text())
]
"""Such as ``jobs/:ref/edit``."""


def expect_page_of(page: Page, node: Tocsin, path: str) -> None:
    """Wait for the page of a job or monitor, such as ``/jobs/report``, at the address of its id."""
    collection = path.rpartition("/")[0]
    expect(page).to_have_url(re.compile(f"{collection}/[0-9a-f-]{{36}}$"))
    expect(page).to_have_url(re.compile(f"{collection}/{node.get(path)['id']}$"))
