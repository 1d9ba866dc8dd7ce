"""The dialogs of Run, Repair and Mark."""

from playwright.sync_api import Locator, Page, expect


def open_run(page: Page, mode: str | None = None) -> Locator:
    """Open the Run dialog of a job's or an execution's page, and choose what to run."""
    page.get_by_role("button", name="Run…").click()
    dialog = page.get_by_role("dialog")
    if mode:
        dialog.get_by_role("radio", name=mode).check()
    return dialog


def submit(page: Page, label: str) -> None:
    """Press the button that ends the open dialog."""
    dialog = page.get_by_role("dialog")
    dialog.get_by_role("button", name=label).click()
    expect(dialog).to_have_count(0)


def run_now(page: Page) -> None:
    open_run(page, "Now")
    submit(page, "Run now")


def finish_repair(page: Page, runs: int, result: str = "has succeeded") -> None:
    """Start the repair that the open dialog shows, and wait for its end."""
    dialog = page.get_by_role("dialog")
    dialog.get_by_role("button", name=f"Repair {runs} run").click()
    expect(dialog.get_by_role("status")).to_contain_text(result)
    submit(page, "Done")
