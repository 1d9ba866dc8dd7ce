"""Long names that differ only in a few characters stay distinguishable in every list."""

import pytest
from playwright.sync_api import expect

from tests.e2e.layout import CUT_OFF, resize
from tests.support.processes.process import wait_until

REGIONS = ("eu-west-1", "us-east-1")
NAMES = [
    pattern.format(region)
    for pattern in (
        "warehouse-inventory-reconciliation-production-{}",
        "warehouse-inventory-{}-reconciliation-production",
        "warehouse-" * 9 + "{}",
    )
    for region in REGIONS
]

VISIBLE_NAMES = """() => [...document.querySelectorAll("main a, [role=option] .wrap")]
  .filter((link) => link.textContent.startsWith("warehouse"))
  .map((link) => {
    let visible = "";
    const texts = document.createTreeWalker(link, NodeFilter.SHOW_TEXT);
    while (texts.nextNode()) {
      const text = texts.currentNode, range = document.createRange();
      for (let at = 0; at < text.length; at += 1) {
        range.setStart(text, at);
        range.setEnd(text, at + 1);
        const {left, right, top, bottom} = range.getBoundingClientRect();
        let shown = true;
        for (let box = text.parentElement; box !== document.body; box = box.parentElement) {
          if (getComputedStyle(box).overflowX !== "hidden" && !box.matches(".vrow")) continue;
          const edge = box.getBoundingClientRect(), middle = (top + bottom) / 2;
          shown &&= left >= edge.left - 1 && right <= edge.right + 1
            && middle > edge.top && middle < edge.bottom;
        }
        if (shown) visible += text.data[at];
      }
    }
    return visible;
  })"""
"""The characters of each name that no box clips."""


@pytest.mark.exhaustive
def test_similar_names_look_different(visit, node, subtests):
    node.create([{"name": n, "schedule": {"every": "1d"}, "target": {"log": "x"}} for n in NAMES])
    for name in NAMES:
        node.post("/monitors", {"name": name, "tags": ["team:warehouse"]})
        node.post(f"/jobs/{name}/trigger", expect=202)
    wait_until(lambda: len(node.get("/executions", state="succeeded")["items"]) == 6, "all ran")
    look = visit()
    for path in ("/", "/jobs", "/executions", "/monitors", "/timeline", "search"):
        if path == "search":
            look.navigate("/cluster").keyboard.press("Control+k")
            look.page.get_by_role("dialog").get_by_role("textbox").fill("job warehouse")
            expect(look.page.get_by_role("option")).to_have_count(len(NAMES))
        else:
            expect(look.navigate(path).get_by_role("link", name=NAMES[0]).first).to_be_visible()
            assert look.violations() == []
        for width in (1366, 390):
            with subtests.test(path=path, width=width):
                resize(look, width)
                visible = look.page.evaluate(VISIBLE_NAMES)
                assert len(set(visible)) == len(NAMES), visible
                assert path == "search" or look.page.evaluate(CUT_OFF) == []
