"""The examples of docs/guides/nodejs.md, run by Node.js against a real node."""

import os
import re
import shlex
import shutil
import subprocess
from contextlib import ExitStack, closing
from datetime import UTC, datetime, timedelta

import httpx
import pytest
from standardwebhooks import Webhook
from tools import ui

from tests.project.manual.pages import ROOT, blocks, section
from tests.support.processes.installing import run
from tests.support.processes.process import (
    KEY,
    Tocsin,
    die_together,
    free_port,
    run_tocsin,
    wait_until,
)

pytestmark = pytest.mark.needs("ui")

PAGE = "docs/guides/nodejs.md"


class Reader:
    """Has saved the page's programs, and follows its sections."""

    def __init__(self, folder, stack):
        self.folder, self._stack, self.port = folder, stack, free_port()
        allowed = {"TOCSIN_EGRESS_ALLOW": f"localhost:{self.port}"}
        self.node = stack.enter_context(closing(Tocsin(folder, env=allowed))).start()
        self.env = {"PATH": os.environ["PATH"], "HOME": str(folder), "TOCSIN_KEY": KEY}
        self.env["TOCSIN_SERVER"] = f"http://127.0.0.1:{self.node.port}"
        self.log = folder / "application.log"
        self.log.touch()
        text = (ROOT / PAGE).read_text()
        for language, source in blocks(text):
            if language in {"js", "ts"}:
                local = source.replace("listen(3000", 'listen(3000, "localhost"')
                (folder / source.split()[1]).write_text(local.replace("3000", str(self.port)))
        for name, command in re.findall(r"export (\w+)=\$\((tocsin .*)\)", text):
            self.env[name] = self.execute(command).strip()

    def follow(self, heading):
        """Run a section's commands, and require the lines that it shows as their output."""
        for language, text in blocks(section(PAGE, heading)):
            for step in text.split("$ ")[1:] if language == "console" else ():
                command, *shown = step.splitlines()
                printed = self.execute(command)
                for line in set(shown) - {"…"}:
                    wait_until(lambda: line in printed + self.log.read_text(), line)  # noqa: B023

    def execute(self, command):
        program, *words = shlex.split(command.replace("$TOCSIN_SERVER", self.env["TOCSIN_SERVER"]))
        if program == "tocsin":
            done = run_tocsin(*words, env=self.env, stderr=subprocess.PIPE)
            assert done.returncode == 0, done.stderr
            return done.stdout
        if program == "npm":  # The web UI has the same packages.
            (self.folder / "node_modules").symlink_to(ui.UI / "node_modules")
            return ""
        if program == "npx":
            words[0] = f"node_modules/.bin/{words[0]}"
        if words[-1] != "&":
            return run(shutil.which("node"), *words, cwd=self.folder, env=self.env)
        with self.log.open("w") as log:
            line = [*die_together(), shutil.which("node"), *words[:-1]]
            server = subprocess.Popen(line, cwd=self.folder, env=self.env, stdout=log)
        self._stack.enter_context(server)
        self._stack.callback(server.kill)
        return ""


@pytest.fixture
def reader(tmp_path):
    with ExitStack() as stack:
        yield Reader(tmp_path, stack)


def test_a_created_job_calls_the_application_which_accepts_only_its_signature(reader):
    reader.follow("Create a job")
    reader.follow("Receive its call")
    [execution] = reader.node.get("/jobs/clean-carts/executions", state="succeeded")["items"]

    def status(body, *, age=0, signed='{"olderThanDays": 1}'):
        at = datetime.now(UTC) - timedelta(seconds=age)
        signature = Webhook(reader.env["SIGNING_KEY"]).sign(execution["id"], at, signed)
        headers = {
            "webhook-id": execution["id"],
            "webhook-timestamp": str(int(at.timestamp())),
            "webhook-signature": f"v1,former {signature}",
        }
        return client.post("/", content=body, headers=headers).status_code

    with httpx.Client(base_url=f"http://localhost:{reader.port}", trust_env=False) as client:
        assert status('{"olderThanDays": 1}') == 204
        assert status('{"olderThanDays": 0}') == 401
        assert status('{"olderThanDays": 1}', age=400) == 401
        assert client.post("/").status_code == 401


def test_the_helper_prints_a_warning_and_deletes_a_job(reader):
    (reader.folder / "renew.mjs").write_text("""
        import { api } from "./tocsin.mjs";
        console.warn = console.log;
        const renewal = { schedule: { at: "2040-01-01T00:00:00Z" }, target: { log: "renew" } };
        await api("PUT", "/jobs/renewal", renewal);
        await api("POST", "/jobs/renewal/cancel");
        await api("PUT", "/jobs/renewal", renewal);
        console.log(await api("DELETE", "/jobs/renewal"));
    """)
    warning, deleted = reader.execute("node renew.mjs").splitlines()
    assert warning.startswith("PUT /jobs/renewal: the job stays cancelled")
    assert deleted == "null"


def test_runs_are_reported_in_both_ways_and_a_failure_brings_the_monitor_down(reader):
    reader.follow("Report through the schedulers API")
    assert reader.node.get("/monitors/close-day")["health"] == "up"

    reader.env["TOCSIN_KEY"] = KEY
    reader.env["TOCSIN_KEY"] = reader.execute("tocsin keys create cron --action ping").strip()
    reader.follow("Report a run")
    monitor = reader.node.get("/monitors/send-invoices")
    assert (monitor["health"], monitor["schedule"]["cron"]) == ("up", "0 6 * * *")

    program = reader.folder / "send-invoices.mjs"
    program.write_text(program.read_text().replace("console.log(", "throw new Error("))
    with pytest.raises(AssertionError, match="Error: Sent 12 invoices"):
        reader.execute("node send-invoices.mjs")
    assert reader.node.get("/monitors/send-invoices")["health"] == "down"


@pytest.mark.exhaustive
def test_the_typescript_example_compiles_strictly_and_runs(reader):
    reader.follow("TypeScript")
    assert reader.node.get("/monitors/send-invoices")["health"] == "up"
