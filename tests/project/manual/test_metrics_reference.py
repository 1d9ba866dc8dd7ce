"""docs/operations/metrics.md is made from the collectors, and lacks no metric."""

import importlib
import re

from tests.project.manual.pages import ROOT

PAGE = ROOT / "docs/operations/metrics.md"


def test_the_page_is_up_to_date(monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "tools")
    tool = importlib.import_module("metrics_reference")
    assert tool.main(["--check"]) == 0, "run `make docs`"


def test_no_collector_is_left_out():
    """The generator names the collectors, so it would overlook a new one."""
    sources = (path.read_text() for path in (ROOT / "src/tocsin").rglob("*.py"))
    exporting = "".join(text for text in sources if "from prometheus_client" in text)
    declared = set(re.findall(r'"(tocsin_\w+)', exporting))
    assert len(declared) > 33
    page = PAGE.read_text()
    assert [name for name in declared if f"| `{name}" not in page] == []
