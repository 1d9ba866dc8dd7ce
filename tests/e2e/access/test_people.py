"""A team's first day: an own account, an invitation, an alert on a phone, and a leaver."""

import re

import pytest
from aiosmtpd.controller import Controller
from playwright.sync_api import expect

from tests.e2e.access.accounts import (
    LEAD,
    ON_CALL,
    PHONE,
    PHRASE,
    choose_in_account_menu,
    click,
    input_for,
    set_password,
    sign_in,
)
from tests.e2e.layout import CUT_OFF
from tests.support.channels.mail import MailBox
from tests.support.processes.process import KEY, free_port, wait_until


@pytest.fixture
def mails(node):
    server = Controller(box := MailBox(), hostname="127.0.0.1", port=free_port())
    server.start()
    settings = {"host": "127.0.0.1", "port": server.port, "security": "none"}
    settings |= {"from": "tocsin@example.com", "to": [ON_CALL]}
    node.post("/channels", {"name": "mail", "kind": "email", "settings": settings})
    yield box.mails
    server.stop()


def test_an_invited_colleague_acknowledges_an_alert_on_a_phone_until_removed(visit, node, mails):
    admin = visit(key=None).open(f"/sign-in#key={KEY}")
    click(admin, "Create your account")
    admin.get_by_label("Email").fill(LEAD)
    click(admin, "Continue")
    set_password(admin, LEAD)
    admin.get_by_role("button", name="Search").click()
    admin.get_by_label("Search resources and commands").fill("invite")
    admin.get_by_role("option", name="Go to People").click()
    click(admin, "Invite")
    admin.get_by_label("Email").fill(ON_CALL)
    click(admin, "Create link")
    link = admin.get_by_role("region", name="Link to send").inner_text()
    click(admin, "Done")

    colleague = visit(key=None, **PHONE)
    phone = colleague.page
    phone.goto(link)
    set_password(phone, ON_CALL)
    colleague.context.clear_cookies()
    phone.goto(link)
    expect(phone.get_by_role("alert")).to_contain_text("This link was used")

    node.post("/monitors", {"name": "backup"})
    node.post("/monitors/backup/reports", {"status": "failed"}, expect=202)
    wait_until(lambda: mails, "the alert has arrived")
    alert = re.search(r"http\S+/incidents/1", mails[0].get_body(("plain",)).get_content())[0]
    phone.goto(alert)
    sign_in(phone)
    click(phone, "Acknowledge")
    wait_until(
        lambda: node.get("/incidents/1")["acknowledged_by"] == ON_CALL, "the acknowledgement"
    )

    click(admin.get_by_role("row", name=f"{ON_CALL} Invited by {LEAD}"), "Remove")
    click(admin.get_by_role("dialog"), "Remove")
    expect(admin.get_by_role("row", name=ON_CALL)).to_have_count(0)
    phone.goto(alert)
    sign_in(phone)
    expect(phone.get_by_role("alert")).to_contain_text("The email address or the password is wrong")
    assert (phone.evaluate(CUT_OFF), colleague.violations()) == ([], [])


@pytest.mark.exhaustive
def test_a_second_teams_lead_adds_and_removes_somebody(visit, node):
    colleague = visit(key=None, **PHONE)
    phone = colleague.page
    phone.goto(node.post("/people", {"email": ON_CALL, "role": "admin"})["link"])
    set_password(phone, ON_CALL)
    colleague.context.clear_cookies()
    key = node.post("/keys", {"name": "lead", "role": "admin", "namespace": "data"})["key"]
    lead = visit(key=key).open("/ns/data/people")
    click(lead, "Invite")
    lead.get_by_label("Email").fill(ON_CALL)
    click(lead, "Create link")
    phone.goto(lead.get_by_role("region", name="Link to send").inner_text())
    expect(phone.get_by_role("main")).to_contain_text("as operator in data")
    sign_in(phone)
    click(phone, f"Join as {ON_CALL}")
    expect(phone).to_have_url(re.compile("/ns/data$"))

    lead.reload()
    expect(lead.get_by_role("row", name=ON_CALL)).to_contain_text("operator in data")
    click(lead, "Remove")
    expect(lead.get_by_role("dialog")).to_contain_text("Their account stays")
    click(lead.get_by_role("dialog"), "Remove")
    expect(lead.get_by_text("Nobody has an account yet")).to_be_visible()
    assert node.get(f"/people/{ON_CALL}")["roles"] == {"default": "admin"}


@pytest.mark.exhaustive
def test_a_password_and_a_role_are_changed_and_a_leavers_key_is_revoked(visit, node):
    own = visit(key=None).page
    own.goto(node.post("/people", {"email": LEAD, "role": "admin"})["link"])
    set_password(own, LEAD)
    choose_in_account_menu(own, "Change password")
    input_for(own, "current-password").fill(PHRASE)
    input_for(own, "new-password").fill(PHRASE[::-1])
    click(own.get_by_role("dialog"), "Change password")
    expect(own.get_by_text("Password changed")).to_be_visible()
    own.get_by_role("link", name="Settings").click()
    own.get_by_role("link", name="API keys").click()
    click(own, "New key")
    own.get_by_role("textbox", name="Name", exact=True).fill("left-behind")
    click(own, "Create key")
    click(own, "Done")

    look = visit(**PHONE)
    admin = look.open("/people")
    click(admin, "Change role")
    admin.get_by_label("Role in default").select_option("viewer")
    click(admin, "Save")
    expect(admin.get_by_text("viewer in default")).to_be_visible()
    assert (admin.evaluate(CUT_OFF), look.violations()) == ([], [])
    click(admin, "Reset password")
    expect(admin.get_by_role("region", name="Link to send")).to_contain_text("#link=")
    click(admin, "Done")
    click(admin, "Remove")
    expect(admin.get_by_role("dialog")).to_contain_text("key left-behind")
    admin.get_by_label("Also revoke 1 credential that they were shown").check()
    click(admin.get_by_role("dialog"), "Remove")
    expect(admin.get_by_text("Nobody has an account yet")).to_be_visible()
    assert node.get("/keys")["items"][-1]["status"] == "revoked"


def test_inviting_an_invited_address_again_points_to_a_new_link(visit, node):
    node.post("/people", {"email": ON_CALL, "role": "operator"})
    page = visit(at=node).open("/people")
    click(page, "Invite")
    page.get_by_role("dialog").get_by_label("Email").fill(ON_CALL)
    click(page, "Create link")
    expect(page.get_by_role("dialog")).to_contain_text("choose New link")


def test_an_open_page_says_that_its_readers_membership_has_ended(visit, node):
    invitation = {"email": ON_CALL, "role": "viewer", "namespaces": ["default", "shop"]}
    link = node.post("/people", invitation)["link"]
    look = visit(at=node, key=None)
    page = look.open(link[link.index("/sign-in") :])
    set_password(page, ON_CALL)
    # Without its polls, only the end of the event stream can tell the page.
    look.stop_time()
    with page.expect_response(re.compile("/api/v1/events")):
        look.open("/ns/default/jobs")
    ended = node.client.patch(f"/api/v1/people/{ON_CALL}", json={"roles": {"default": None}})
    ended.raise_for_status()
    expect(page.locator("h1")).to_have_text("No access to default")
