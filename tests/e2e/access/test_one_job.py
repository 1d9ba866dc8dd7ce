"""The example of docs/guides/teams.md: a colleague runs one job, and can do nothing else."""

import re
import shlex
import subprocess

from playwright.sync_api import expect

from tests.e2e.access.accounts import PHONE, click, set_password
from tests.e2e.conftest import ROOT
from tests.project.manual.pages import blocks, commands
from tests.support.processes.process import KEY, run_tocsin, wait_until

GUIDE = (ROOT / "docs/guides/teams.md").read_text().partition("## Give one person one job")[2]
CREATE, INVITE = commands(*blocks(GUIDE)[0])
EMAIL = "support@example.com"
LINKS = "links => links.map(link => link.pathname + link.search)"


def type_command(node, command):
    env = {"TOCSIN_SERVER": f"http://127.0.0.1:{node.port}", "TOCSIN_KEY": KEY}
    words = shlex.split(command.replace("\\\n", ""))[1:]
    done = run_tocsin(*words, env=env, stderr=subprocess.PIPE)
    assert done.returncode == 0, done.stderr
    return done.stdout


def follow_guide(visit, node, receiver, **options):
    node.create([{"name": "payroll", "schedule": {"every": "30d"}, "target": {"log": "x"}}])
    type_command(node, CREATE.replace("https://shop.example.com/refund", receiver.url()))
    look = visit(key=None, **options)
    look.page.goto(type_command(node, INVITE).strip())
    set_password(look.page, EMAIL)
    return look


def test_a_colleague_runs_the_refund_with_a_reason_from_the_list(visit, node, receiver):
    look = follow_guide(visit, node, receiver, **PHONE)
    page, dialog = look.page, look.page.get_by_role("dialog")
    click(page, "Run refund")
    expect(page.get_by_text("payroll")).to_have_count(0)
    reasons = dialog.get_by_role("combobox", name="reason")
    expect(reasons.get_by_role("option")).to_have_text(["Choose…", "damaged", "late"])
    reasons.select_option("late")
    dialog.get_by_role("textbox", name="order").fill("1042")
    click(dialog, "Run now")
    page.get_by_role("link", name="View run").click()
    expect(page.locator("dt:text('Started by') + dd")).to_have_text(EMAIL)
    (run,) = node.get("/executions")["items"]
    assert run["params"] == {"order": "1042", "reason": "late"}
    assert re.search(f"Started by +{EMAIL}", type_command(node, f"tocsin runs show {run['id']}"))


def test_their_first_page_has_no_link_that_they_cannot_open(visit, node, receiver):
    look = follow_guide(visit, node, receiver)
    page = look.page
    expect(page.get_by_role("button", name="Run refund")).to_be_enabled()
    expect(page.get_by_text("No channel is enabled")).to_have_count(0)
    pending, opened = set(page.locator("a[href*='/ns/']").evaluate_all(LINKS)), set()
    while pending:
        opened.add(path := pending.pop())
        look.open(path)
        look.settle()
        expect(page.locator("main [type=submit]:disabled"), path).to_have_count(0, timeout=2_000)
        refusal = re.compile("not limited|requires the|No access|not found", re.IGNORECASE)
        expect(page.get_by_role("main"), path).not_to_contain_text(refusal, timeout=2_000)
        tabs = page.locator("nav a[href*='/ns/']").evaluate_all(LINKS)
        pending |= set(tabs) - opened
    assert len(opened) > 8
    assert not [path for path in opened if path.endswith(("/cluster", "/runners"))]


def test_a_viewer_is_given_one_job_in_the_form(visit, node):
    jobs = {"refund": ["support"], "payroll": []}
    node.create([{"name": name, "tags": jobs[name], "target": {"log": "x"}} for name in jobs])
    colleague = visit(key=None)
    colleague.page.goto(node.post("/people", {"email": EMAIL, "role": "viewer"})["link"])
    set_password(colleague.page, EMAIL)

    admin = visit().open("/people")
    admin.get_by_role("button", name="Change role").click()
    admin.get_by_label("Role in default").select_option("operator")
    admin.get_by_role("combobox", name="Only with these tags").fill("support")
    admin.keyboard.press("Enter")
    expect(admin.get_by_label("They can read the others too")).to_be_checked()
    click(admin, "Save")
    expect(
        admin.get_by_text("viewer in default, operator in default (tag support)")
    ).to_be_visible()
    wait_until(lambda: len(node.get(f"/people/{EMAIL}")["memberships"]) == 2, "it is saved")

    page = colleague.open("/")
    expect(page.get_by_role("button", name=re.compile("^Run "))).to_have_text(["Run…"])
    expect(colleague.open("/jobs/refund").get_by_role("button", name="Run…")).to_be_enabled()
    expect(colleague.open("/jobs/payroll").get_by_role("button", name="Run…")).to_be_disabled()
