"""The job and the receiver of docs/guides/payments.md bill each day once."""

import os
import re
import shlex
import sqlite3
import subprocess
import sys
from contextlib import ExitStack, closing

import httpx
import pytest

from tests.project.manual.pages import ROOT, blocks, commands
from tests.support.processes.process import (
    KEY,
    Tocsin,
    die_together,
    free_port,
    run_tocsin,
    wait_until,
)

BLOCKS = list(blocks((ROOT / "docs/guides/payments.md").read_text()))
CREATE, TRIGGER, REPAIR = (line for one in BLOCKS if one[0] == "console" for line in commands(*one))
DAY = "2026-12-01"


class Reader:
    def __init__(self, folder, stack):
        self.folder, self._stack, self.port = folder, stack, free_port()
        allowed = {"TOCSIN_EGRESS_ALLOW": f"localhost:{self.port}"}
        self.node = stack.enter_context(closing(Tocsin(folder, env=allowed))).start()
        self.env = {"PATH": os.environ["PATH"], "HOME": str(folder), "TOCSIN_KEY": KEY}
        self.env["TOCSIN_SERVER"] = f"http://127.0.0.1:{self.node.port}"
        self.env["TOCSIN_SIGNING_KEY"] = self.type("tocsin signing show").strip()
        (folder / "billing.py").write_text(dict(BLOCKS)["python"])
        self.type(CREATE.replace("5000", str(self.port)))

    def type(self, command):
        words = shlex.split(command.replace("\\\n", ""))[1:]
        done = run_tocsin(*words, env=self.env, stderr=subprocess.PIPE)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def start_receiver(self):
        flask = [sys.executable, "-m", "flask", "--app", "billing", "run", "-p", str(self.port)]
        process = subprocess.Popen(
            [*die_together(), *flask],
            cwd=self.folder,
            env=self.env,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        self._stack.enter_context(process)
        self._stack.callback(process.kill)
        assert any("Running on" in line for line in process.stdout)
        return process

    def charges(self):
        return self.query("SELECT * FROM charges")

    def query(self, sql):
        with closing(sqlite3.connect(self.folder / "billing.db")) as db:
            return db.execute(sql).fetchall()


@pytest.fixture
def reader(tmp_path):
    with ExitStack() as stack:
        yield Reader(tmp_path, stack)


def test_a_day_is_billed_once_although_the_receiver_is_killed_halfway(reader):
    receiver = reader.start_receiver()
    reader.type("tocsin jobs update billing --retry-initial 20ms")  # The retries end sooner.
    reader.type(TRIGGER)
    assert any("charging customer 2" in line for line in receiver.stdout)
    receiver.kill()
    wait_until(lambda: reader.node.get("/executions", state="failed")["items"], "the failure")
    assert reader.charges() == []
    assert re.search(rf"{DAY} .* check ", reader.type("tocsin undone"))

    reader.start_receiver()
    assert httpx.post(f"http://127.0.0.1:{reader.port}/bill", json={}).status_code == 401
    reader.type(REPAIR)
    assert reader.charges() == [(DAY, 1), (DAY, 2), (DAY, 3)]
    assert "none" in reader.type("tocsin undone")


def test_a_retry_during_the_work_gets_503_and_a_later_one_does_nothing(reader):
    receiver = reader.start_receiver()
    url = f"http://localhost:{reader.port}/bill?key={{{{period_key}}}}"
    retries = "--timeout 1s --retry-on timeout,503 --retry-initial 100ms --max-attempts 9"
    reader.type(f"tocsin jobs update billing {retries} --url {url}")
    reader.type(TRIGGER)
    (run,) = wait_until(lambda: reader.node.get("/executions", state="succeeded")["items"], "a run")
    attempts = reader.node.get(f"/executions/{run['id']}")["attempts"]
    assert [attempt["http_status"] for attempt in attempts[:2]] == [None, 503]
    assert attempts[-1]["response"]["excerpt"] == "already billed"
    assert reader.charges() == [(DAY, 1), (DAY, 2), (DAY, 3)]
    ((stored,),) = reader.query("SELECT period_key FROM billed")
    assert f"?key={stored} " in next(line for line in receiver.stdout if "POST" in line)
