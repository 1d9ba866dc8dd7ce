"""A second factor on a phone, for somebody who is admin of one team and viewer of another."""

import re
import time

import pytest
from playwright.sync_api import expect

from tests.e2e.access.accounts import (
    ON_CALL,
    PHONE,
    PHRASE,
    choose_in_account_menu,
    click,
    input_for,
    sign_in,
)
from tests.e2e.layout import CUT_OFF
from tests.support.access.authenticator import code_at
from tests.support.processes.process import KEY


def join(node, page):
    page.goto(
        node.post("/people", {"email": ON_CALL, "role": "admin", "namespaces": ["pay"]})["link"]
    )
    input_for(page, "new-password").fill(PHRASE)
    click(page, "Set password and sign in")


def enrol(tab):
    page = tab.page
    input_for(page, "current-password").fill(PHRASE)
    click(page, "Add authenticator app")
    secret = page.get_by_role("region", name="Secret").inner_text().strip()
    page.get_by_alt_text("QR code").evaluate("image => image.decode()")
    assert secret in page.get_by_role("link", name="Open the app").get_attribute("href")
    assert (page.evaluate(CUT_OFF), tab.violations()) == ([], [])
    input_for(page, "one-time-code").fill(code_at(secret, time.time()))
    click(page, "Confirm")
    codes = page.get_by_role("region", name="Recovery codes").inner_text().split()
    click(page, "I have saved them")
    expect(page).to_have_url(re.compile("/ns/(pay|data)$"))
    return secret, codes


def test_a_person_in_two_teams_must_enrol_and_signs_in_on_a_phone(visit, start_node):
    node = start_node(env={"TOCSIN_REQUIRE_SECOND_FACTOR": "true"})
    tab = visit(at=node, key=None, **PHONE)
    phone = tab.page
    join(node, phone)
    expect(phone.get_by_text("This server requires a second factor")).to_be_visible()
    url = f"{tab.base}/api/v1/people/{ON_CALL}"
    assert phone.request.patch(
        url, data={"roles": {"data": "viewer"}}, headers={"X-API-Key": KEY}
    ).ok
    secret, _ = enrol(tab)

    phone.goto("about:blank")
    tab.context.clear_cookies()
    phone.goto(f"{tab.base}/ns/data/monitors")
    sign_in(phone)
    input_for(phone, "one-time-code").fill(code_at(secret, 0))
    click(phone, "Sign in")
    expect(phone.get_by_text("wrong or already used")).to_be_visible()
    input_for(phone, "one-time-code").fill(code_at(secret, time.time() + 30))
    click(phone, "Sign in")
    expect(phone.get_by_role("heading", name="Monitors", exact=True)).to_be_visible()
    session = phone.request.get(f"{tab.base}/api/v1/session").json()
    assert session["user"]["roles"] == {"pay": "admin", "data": "viewer"}

    admin = visit(at=node).open("/people")
    expect(admin.get_by_text("Password and app")).to_be_visible()
    click(admin, "Reset second factor")
    click(admin.get_by_role("dialog"), "Reset second factor")
    expect(admin.get_by_text("Password and app")).to_have_count(0)


@pytest.mark.exhaustive
def test_a_person_adds_an_app_and_removes_it_with_a_recovery_code(visit, node):
    tab = visit(key=None)
    join(node, page := tab.page)
    choose_in_account_menu(page, "Second factor")
    _, codes = enrol(tab)
    choose_in_account_menu(page, "Second factor")
    click(page, "Remove it instead")
    input_for(page, "current-password").fill(PHRASE)
    input_for(page, "one-time-code").fill(codes[0])
    click(page, "Remove authenticator app")
    expect(page).to_have_url(re.compile("/ns/pay$"))
    assert not node.get(f"/people/{ON_CALL}")["second_factor"]
