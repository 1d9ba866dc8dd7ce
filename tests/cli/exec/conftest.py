"""A crontab line with ``tocsin exec``, in front of a real server."""

import json
import os
import shlex
import subprocess

import pytest

from tests.support.processes.process import WAIT_TIMEOUT, clean_environment, tocsin_command


@pytest.fixture
def cron(shell, tmp_path):
    """Run the rest of a line that begins with `tocsin exec`; return stderr and the monitor."""

    def run(line, status=0):
        names = "TOCSIN_SERVER", "TOCSIN_KEY", "TOCSIN_NAMESPACE"
        settings = {name: os.environ[name] for name in names} | {"XDG_STATE_HOME": str(tmp_path)}
        done = subprocess.run(
            ["/bin/sh", "-c", f"{shlex.join(tocsin_command())} exec --monitor m {line}"],
            env=clean_environment(settings),
            cwd=tmp_path,
            capture_output=True,
            text=True,
            timeout=WAIT_TIMEOUT,
            check=False,
        )
        assert done.returncode == status, done.stderr
        return done.stderr, json.loads(shell.run("monitors", "show", "m", "--json"))

    return run
