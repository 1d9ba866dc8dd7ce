"""An imported crontab runs as it did in cron, on a runner that is started without root."""

import subprocess
from contextlib import ExitStack

import pytest

from tests.project.manual.sandbox import Sandbox
from tests.support.processes.process import wait_until

pytestmark = pytest.mark.needs("linux")

CRONTAB = r"""
SHELL=/bin/bash
PATH=/opt/nowhere:/usr/bin:/bin
HOME={home}
0 0 1 1 * (echo "${{BASH_VERSION:+bash}} $PATH 100\%"; cat) > result%first%second
"""


def test_a_crontab_is_moved_in_three_commands(tmp_path):
    import_line = (
        "crontab -l | tocsin import - --runner-file runner.toml --runner my-host | tocsin apply -"
    )
    key_line = "(umask 077; tocsin runners add my-host > runner.key)"
    runner_line = (
        "tocsin runner --config runner.toml --key-file runner.key --server http://127.0.0.1:8080"
    )
    with ExitStack() as stack:
        sandbox = Sandbox(tmp_path, stack)
        (tmp_path / "crontab").write_text(CRONTAB.format(home=tmp_path))
        sandbox.shell(import_line)
        sandbox.shell(key_line)
        assert (tmp_path / "runner.key").stat().st_mode & 0o077 == 0

        line = f"exec {sandbox.rewrite(runner_line)} --state-dir state"
        for _ in "start", "restart":
            with subprocess.Popen(
                ["/bin/bash", "-c", line], cwd=tmp_path, env=sandbox.env
            ) as runner:
                try:
                    run_the_job(sandbox.node)
                finally:
                    runner.terminate()
            expected = "bash /opt/nowhere:/usr/bin:/bin 100%\nfirst\nsecond\n"
            assert (tmp_path / "result").read_text() == expected
            (tmp_path / "result").unlink()


def run_the_job(node):
    (job,) = [one for one in node.get("/jobs")["items"] if "command" in one["target"]]
    execution = node.post(f"/jobs/{job['id']}/trigger", expect=202)["id"]
    wait_until(lambda: node.get(f"/executions/{execution}")["finished_at"], "it ends")
    assert node.get(f"/executions/{execution}")["state"] == "succeeded"
