"""The shop of docs/guides/reminders.md passes its own tests, with little set-up."""

import subprocess
import sys

from tests.project.manual.pages import ROOT, blocks
from tests.support.processes.process import WAIT_TIMEOUT, clean_environment

PAGE = (ROOT / "docs/guides/reminders.md").read_text("utf-8")
FILES = dict(text.removeprefix("# ").split("\n", 1) for _, text in blocks(PAGE))

OTHER_TESTS = """
import time
import pytest, shop, tocsin

def test_each_customer_gets_a_report(client):
    shop.schedule_reports(client, {f"cus_A{number}": "Asia/Kolkata" for number in range(200)})
    assert [job.data["track"] for job in client.jobs.list()] == ["latest"] * 200
    run = client.jobs.trigger("report-cus_a7", fire_time="2026-03-01")
    client.executions.wait(run.id, timeout=60)
    assert shop.done.pop() == {"customer": "cus_A7", "day": "2026-02-28"}

def test_a_refund_is_paid_once(client):
    shop.refund(client, "pi_3Mt")
    client.jobs.update("refund-pi_3mt", delay=0)
    while not list(client.executions.list(state="succeeded")):
        time.sleep(0.05)
    assert shop.done.pop() == {"payment": "pi_3Mt"}
    with pytest.raises(tocsin.Conflict) as raised:
        shop.refund(client, "pi_3Mt")
    assert raised.value.code == "repeats_work"
"""


def test_the_set_up_has_under_fifteen_lines():
    assert len(FILES["conftest.py"].splitlines()) < 15


def test_the_shop_passes_its_tests(tmp_path):
    for name, text in (FILES | {"test_other.py": OTHER_TESTS}).items():
        (tmp_path / name).write_text(text, "utf-8")
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "-W", "error::pytest.PytestWarning"],
        cwd=tmp_path, env=clean_environment({"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}),
        capture_output=True, text=True, timeout=2 * WAIT_TIMEOUT, check=False,
    )  # fmt: skip
    assert "4 passed" in done.stdout, done.stdout + done.stderr
    assert done.returncode == 0, done.stdout
