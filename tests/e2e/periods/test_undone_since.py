"""After an upgrade, the list of undone work says since when it is complete."""

import sqlite3
import time
from contextlib import closing

from playwright.sync_api import expect

from tests.support.processes.process import KEY, clean_environment, run_tocsin


def test_the_api_the_command_and_the_web_ui_name_the_upgrade(node, visit):
    job = {"schedule": {"cron": "0 0 29 2 *"}, "target": {"url": "https://example.com/job"}}
    node.post("/jobs", {"name": "bill", **job})
    assert node.get("/undone")["complete_since"] is None
    with closing(sqlite3.connect(node.database)) as conn, conn:
        upgraded_at = str(int(time.time() - 7_200) * 1_000)
        conn.execute("INSERT INTO facts (name, value) VALUES ('format_7_since', ?)", [upgraded_at])
    assert node.get("/undone")["complete_since"]

    server = f"http://127.0.0.1:{node.port}"
    done = run_tocsin("undone", "--server", server, env=clean_environment({"TOCSIN_KEY": KEY}))
    assert done.stdout.startswith("undone work: none\nthe list is complete since the upgrade at ")

    page = visit().open("/")
    page.get_by_role("link", name="Undone work").click()
    expect(page.locator(".undone-work")).to_contain_text("complete since the upgrade 2")
