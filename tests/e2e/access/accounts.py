"""Signing in with a password."""

import re

from playwright.sync_api import expect

PHONE = {"viewport": {"width": 390, "height": 844}, "has_touch": True}
LEAD, ON_CALL, PHRASE = "lead@example.com", "oncall@example.com", "a long and unusual phrase"


def click(within, name):
    within.get_by_role("button", name=name, exact=True).click()


def account_menu(page):
    return page.get_by_role("button", name=re.compile("^Account: "))


def choose_in_account_menu(page, name):
    account_menu(page).click()
    page.get_by_role("menuitem", name=name).click()


def input_for(page, purpose):
    """Find an input as a password manager does."""
    return page.locator(f"form input[name][autocomplete={purpose}]")


def set_password(page, email):
    expect(input_for(page, "username")).to_have_value(email)
    input_for(page, "new-password").fill(PHRASE)
    click(page, "Set password and sign in")
    expect(page).to_have_url(re.compile("/ns/default$"))


def sign_in(page):
    for purpose, value in (("username", ON_CALL), ("current-password", PHRASE)):
        input_for(page, purpose).evaluate("(input, value) => input.value = value", value)
    click(page, "Sign in")
