"""A new user types the commands of the README and the tutorial, on one server with no settings."""

import re
import shlex
import shutil
import subprocess
from contextlib import ExitStack, closing, contextmanager

import httpx
import pytest

from tests.project.manual.pages import ROOT, blocks, commands
from tests.project.manual.sandbox import Sandbox
from tests.support.processes.process import WAIT_TIMEOUT, wait_until

pytestmark = pytest.mark.needs("linux", "curl")

README = (ROOT / "README.md").read_text()
TUTORIAL = (ROOT / "docs/tutorial.md").read_text()
(MAKE_RUN,) = re.findall(r"\t\$\(BIN\)/(tocsin serve .*)", (ROOT / "Makefile").read_text())

EVENTUALLY = {
    "tocsin runs list hello": r"hello .*succeeded",
    "tocsin incidents list": r"broken",
    "tocsin channels history demo": r"(?m)opened +1 *$",
}
"""What the two pages say that a command shows. A reader would repeat it until it does."""

LISTED_BY = {"ID": "tocsin runners tokens", "NAME": "tocsin runners list"}
"""The placeholders that a reader replaces with the first word of a list's only row."""


class Terminals(Sandbox):
    """The server's terminal and the reader's, which has only the key that the server saved."""

    def __init__(self, folder, stack):
        super().__init__(folder, stack)
        del self.env["TOCSIN_KEY"]
        self.env |= {"TOCSIN_PORT": str(self.port), "TOCSIN_EGRESS_DENY": "*"}
        self._foreground = stack.enter_context(ExitStack())
        self.http = stack.enter_context(closing(httpx.Client(base_url=self.url, trust_env=False)))
        (folder / "data").mkdir()

    def rewrite(self, text):
        # The server under test may reach only the receiver, and not the machine's networks.
        text = re.sub(r"--egress-allow 127\.0\.0\.1,\S+", "--egress-allow localhost:3000", text)
        return super().rewrite(text.replace("localhost:3000", f"127.0.0.1:{self.receiver.port}"))

    def _with_prerequisites(self, command):
        return command

    def type(self, command):
        command = command.partition("   # ")[0].strip()
        if command.startswith("make run"):
            arguments = "".join(word.removeprefix("ARGS=") for word in shlex.split(command)[2:])
            self._foreground.close()  # Ctrl-C
            line = MAKE_RUN.replace("$(ARGS)", self.rewrite(arguments))
            self._foreground.enter_context(self._running(line))
            wait_until(self._is_ready, "the server is ready")
        elif command.startswith("sudo "):
            return  # It changes the machine, so tests/project/hosts/test_replace_cron.py runs it.
        elif command == "make test":
            return  # This test is part of it.
        elif command.startswith("rm -r "):
            self.run(shutil.which("rm"), *command.split()[1:])
        elif (placeholder := command.split()[-1]) in LISTED_BY:
            _header, row = self.shell(LISTED_BY[placeholder]).splitlines()
            self.shell(command.replace(placeholder, row.split()[0]))
        elif command in EVENTUALLY:
            wait_until(lambda: re.search(EVENTUALLY[command], self.shell(command)), command, poll=1)
        elif command != "source .venv/bin/activate":  # `tocsin` is on the path already.
            self.shell(command)

    @contextmanager
    def _running(self, line):
        argv = ["/bin/bash", "-c", f"exec {line}"]
        with subprocess.Popen(argv, cwd=self.folder, env=self.env) as process:
            try:
                yield
            finally:
                process.terminate()
                process.wait(WAIT_TIMEOUT)

    def _is_ready(self):
        try:
            return self.http.get("/readyz").is_success
        except httpx.TransportError:
            return False

    def get(self, path):
        headers = {"X-API-Key": self.env["TOCSIN_KEY"]}
        return self.http.get(f"/api/v1{path}", headers=headers).raise_for_status().json()


def test_the_readme_and_the_tutorial_work_from_top_to_bottom(tmp_path):
    typed, cleanup = (
        [command for block in blocks(part) for command in commands(*block)]
        for part in (README + TUTORIAL).split("\n## Clean up\n")
    )
    assert EVENTUALLY.keys() <= set(typed)
    with ExitStack() as stack:
        terminals = Terminals(tmp_path, stack)
        files_before = set(tmp_path.iterdir())
        for command in typed:
            terminals.type(command)

        # No later step has broken an earlier one.
        for job in "hello", "disk", "cleanup", "invoices":
            # A trigger that meets a scheduled run is skipped.
            trigger = f"tocsin jobs trigger {job} --wait"
            terminals.shell(f"{trigger} || {trigger}")
        assert {seen.target for seen in terminals.receiver.seen} == {"/cleanup", "/invoices"}
        assert terminals.get("/monitors/backup")["health"] == "up"

        # The demo has a chain and a calendar.
        assert terminals.get("/jobs/orders-report")["after"]
        assert terminals.get("/jobs/payday")["schedule"]["calendar"] == "demo-office"

        # The clean-up leaves nothing but the history and the server's own data.
        for command in cleanup:
            terminals.type(command)
        (incident,) = terminals.get("/incidents")["items"]
        assert [subject["name"] for subject in incident["subjects"]] == ["broken"]
        assert incident["closed_at"]
        for kind in "jobs", "monitors", "channels", "calendars", "runners", "enrolment-tokens":
            assert terminals.get(f"/{kind}")["items"] == [], kind
        keys = terminals.get("/keys")["items"]
        assert [key["name"] for key in keys if not key["revoked_at"]] == ["first-admin"]
        new_files = {path.name for path in set(tmp_path.iterdir()) - files_before}
        assert new_files <= {".config", ".local", "output"}  # The login, and the sandbox's own.

        # The reader's own channel gets the alerts, without an option that says so.
        terminals.type('make run ARGS="--egress-allow localhost:3000"')
        terminals.shell("tocsin channels create ops --url http://localhost:3000/alerts")
        terminals.shell("tocsin exec --monitor backup --every 1d -- echo done")
        terminals.shell("tocsin monitors trigger backup --status failed")
        wait_until(
            lambda: any(
                seen.target == "/alerts" and b"backup" in seen.body
                for seen in terminals.receiver.seen
            ),
            "the new channel has the alert",
        )
