"""Where the link in the log of a first start leads, on its day and afterwards."""

from contextlib import closing

import pytest
from playwright.sync_api import expect

from tests.support.processes.first_start import NO_KEY, Plain, age_keys, key_in_link
from tocsin.domain.instant import DAY

pytestmark = pytest.mark.slow


def test_the_link_leads_to_the_overview_and_after_a_day_to_the_way_back_in(visit, tmp_path):
    with closing(Plain(tmp_path, env=NO_KEY, options=["--demo"])) as node:
        key = key_in_link(node.start().log())
        look = visit(at=node, key=None)
        page = look.open(f"/sign-in#key={key}")
        expect(page.get_by_role("region", name="Next steps")).to_contain_text("Create your account")

        page.goto("about:blank")
        age_keys(node, DAY)
        page = look.open("/")
        expect(page.get_by_label("API key")).to_be_visible()
        expect(page.get_by_text("tocsin keys recover")).to_be_visible()
