"""Every control that requests a change does so once for two clicks, and says if it fails."""

import re

import pytest
from playwright.sync_api import expect

from tests.e2e.explorer import WITHHELD, Explorer, create_resources, pages
from tests.support.scale import sampled

CLICK = """(control, detail) => control.isConnected && control.dispatchEvent(
  new MouseEvent('click', {bubbles: true, cancelable: true, detail}))"""


class Impatient(Explorer):
    """Presses twice: at once, as with a key, or after the response, as in a slow double click."""

    is_slow = False

    def press(self, control):
        is_menu = control.get_attribute("aria-haspopup") == "menu"
        if is_menu or self.is_slow:
            handle = control.element_handle()
            for detail in (1,) if is_menu else (1, 2):
                handle.evaluate(CLICK, detail)
                self._wait()
        else:
            control.evaluate(
                "control => { control.click(); control.isConnected && control.click(); }"
            )
            self._wait()


@pytest.mark.slow
@pytest.mark.parametrize(
    "part", sampled(["a job and the keys", "the others"], "a job and the keys")
)
def test_two_clicks_send_one_change_and_its_failure_is_shown(visit, node, receiver, part):
    every = set(pages(create_resources(node, receiver)))
    sample = every & {"/jobs/failing", "/keys"}
    paths = every - sample if part == "the others" else sample
    user, wrong, used = Impatient(visit()), [], 0
    for control in sorted(found for path in paths for found in user.available(path)):
        for user.is_slow in (False, True):
            user.page.get_by_label("Dismiss").evaluate_all("all => all.map(x => x.click())")
            expect(user.page.locator(".toasts [role=alert]")).to_have_count(0)
            if not user.use(control):
                break
            used += 1
            if len(user.sent) > len(set(user.sent)):
                wrong.append((control, "slow" if user.is_slow else "fast", *user.sent))
            try:
                said = user.page.get_by_text(re.compile(WITHHELD, re.IGNORECASE))
                expect(said.first).to_be_attached(timeout=5_000)
            except AssertionError:
                wrong.append((control, "fails silently"))
    assert not wrong, "\n".join(map(str, wrong))
    assert used > (10 if paths == sample else 90)


def test_a_double_click_rotates_a_key_once(visit, node):
    old = node.post("/keys", {"name": "deploy", "role": "viewer"})["key"]
    page = visit().open("/keys")
    page.get_by_role("row", name="deploy").get_by_role("button", name="Rotate").dblclick(delay=30)
    page.get_by_role("dialog").get_by_role("button", name="Rotate").dblclick(delay=30)
    expect(page.get_by_role("dialog")).to_contain_text("Copy the key now")
    assert len(node.get("/audit", action="key.rotate")["items"]) == 1
    assert node.client.get("/api/v1/jobs", headers={"Authorization": f"Bearer {old}"}).is_success


def test_a_failed_sign_out_says_so(visit):
    page = visit().open("/jobs")
    page.route(
        "**/api/v1/session",
        lambda route: route.abort() if route.request.method == "DELETE" else route.fallback(),
    )
    page.get_by_role("button", name="Account:").click()
    page.get_by_role("menuitem", name="Sign out").click()
    expect(page.get_by_role("alert")).to_contain_text("You are still signed in")
