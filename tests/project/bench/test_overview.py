"""The benchmark of the overview sends what a browser sends."""

import re

from bench.browsing import FIRST_LOAD
from tests.support.suite.needs import ROOT


def test_the_first_load_is_what_the_page_prefetches():
    script = ROOT / "ui/public/early.js"
    assert tuple(re.findall(r'prefetch\("([^"]+)"\);', script.read_text())) == FIRST_LOAD
