"""The fields of chains and rolling runs, in the editor and on the Definition tab."""

import pytest
from playwright.sync_api import expect

from tests.e2e.layout import assert_usable_on_a_phone

COMMAND = {"command": "work", "runner": ["db"]}
ON_DEMAND = {"on_demand": True}


@pytest.fixture(scope="module")
def node(shared_node):
    """Each test creates its own jobs."""
    return shared_node


def edit(look, job, *sections):
    page = look.navigate(f"/jobs/{job}/edit")
    for title in sections:
        summary = page.locator("summary").filter(has_text=title).first
        if not summary.evaluate("summary => summary.parentElement.open"):
            summary.click()
    return page


def save(look, job):
    """Save the form, and return the summary on the Definition tab."""
    look.page.get_by_role("button", name="Save changes").click()
    expect(look.page.get_by_role("link", name="Edit")).to_be_visible()
    return look.navigate(f"/jobs/{job}?tab=definition").get_by_role("region", name="Summary")


def test_an_output_is_declared_and_inherited(visit, node):
    node.create(
        [
            {"name": "dump", "schedule": ON_DEMAND, "target": COMMAND},
            {"name": "upload", "after": ["dump"], "target": COMMAND},
        ]
    )
    look = visit()
    page = edit(look, "dump", "More options", "Not sent")
    page.get_by_placeholder("Type a name").press_sequentially("file rows ")
    expect(page.get_by_text('echo "$file" > "$TOCSIN_OUTPUT_FILE"')).to_be_visible()
    expect(save(look, "dump")).to_contain_text("Outputsfile, rows")

    edit(look, "upload", "More options", "ParametersNone; can inherit file, rows", "Dependencies")
    expect(page.get_by_role("button", name="Take rows from dump")).to_be_visible()
    page.get_by_role("button", name="Add parameter").click()
    name, inherit = (page.get_by_label(label, exact=True) for label in ("Parameter", "Inherit"))
    name.press_sequentially("filename")
    expect(inherit).to_have_value("")
    name.fill("file")
    expect(inherit).to_have_value("true")
    expect(unused := page.get_by_text("The target never uses this value")).to_be_visible()
    inherit.select_option("Not set")
    expect(page.get_by_text("dump offers file. Set Inherit to Yes")).to_be_visible()
    page.get_by_role("button", name="Save changes").click()
    expect(inherit).to_have_accessible_description(
        "Is required, because a parent that runs on demand has a value of this name; say "
        "`inherit: true` to take that value, or `inherit: false`."
    )
    inherit.select_option("Yes")
    page.get_by_text("Arguments and environment").click()
    page.get_by_label("Arguments", exact=True).fill("{{ param.file }}")
    expect(unused).to_have_count(0)
    assert_usable_on_a_phone(look)
    expect(save(look, "upload")).to_contain_text("file (inherited)")
    assert node.get("/jobs/upload")["params"] == {"file": {"inherit": True}}

    edit(look, "upload")
    expect(inherit).to_have_value("true")
    inherit.select_option("No")
    page.get_by_label("Required").uncheck()
    page.get_by_label("Default", exact=True).fill("latest")
    expect(save(look, "upload")).to_contain_text("file=latest (not inherited)")


def test_the_same_host_is_saved_only_if_it_is_chosen(visit, node):
    node.post("/jobs", {"name": "clean", "schedule": ON_DEMAND, "target": COMMAND})
    look = visit()
    yes = "Same hostYes, where its parent or the failed job ran"
    shown = "Default (yes)"
    for choice, text in (("Yes", yes), ("No", "Same hostNo"), (shown, f"{yes} (default)")):
        page = edit(look, "clean", "More options", "Dependencies")
        expect(page.get_by_label("Same host").locator(":checked")).to_have_text(shown)
        page.get_by_label("Same host").select_option(label=choice)
        expect(save(look, "clean")).to_contain_text(f"{text}Attempts")
        shown = choice
    edit(look, "clean").get_by_label("Command name").fill("tidy")
    expect(save(look, "clean")).to_contain_text(f"{yes} (default)")


def test_hosts_take_turns_only_on_every_runner(visit, node):
    node.post("/jobs", {"name": "restart", "schedule": ON_DEMAND, "target": COMMAND})
    look = visit()
    page = edit(look, "restart", "More options", "Not sent")
    at_once, outputs = page.get_by_label("Hosts at a time"), page.get_by_placeholder("Type a name")
    expect(outputs).to_be_visible()
    expect(at_once).to_have_count(0)
    page.get_by_label("Run on", exact=True).select_option("Every runner")
    expect(outputs).to_have_count(0)
    at_once.fill("101")
    page.get_by_role("button", name="Save changes").click()
    expect(at_once).to_have_attribute("aria-invalid", "true")
    at_once.fill("2")
    assert_usable_on_a_phone(look)
    expect(save(look, "restart")).to_contain_text("Hosts at a time2, in the order of their names")

    edit(look, "restart")
    expect(at_once).to_have_value("2")
    page.get_by_label("Run on", exact=True).select_option("One runner")
    expect(save(look, "restart")).not_to_contain_text("Hosts at a time")
