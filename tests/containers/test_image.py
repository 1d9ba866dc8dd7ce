"""The Dockerfile's instructions give an image that runs without privileges."""

import signal
import subprocess
import sys
from pathlib import Path

import httpx
import pytest

from tests.containers.replay import build_image
from tests.deploy.deploy_files import ROOT
from tests.support.installing import run
from tests.support.network import isolated
from tests.support.process import INSTALLER_ENVIRONMENT, KEY, WAIT_TIMEOUT

pytestmark = [pytest.mark.exhaustive, pytest.mark.needs("root", "debian-tree")]

URL = "http://127.0.0.1:8080"


def build_arguments():
    """The machine's own certificate authorities and package indexes, where it has any."""
    authorities = sorted(Path("/usr/local/share/ca-certificates").glob("*.crt"))
    given = {
        "CA_CERTIFICATE": "\n".join(path.read_text() for path in authorities),
        "PACKAGE_INDEX": INSTALLER_ENVIRONMENT.get("PIP_INDEX_URL"),
        "NPM_REGISTRY": INSTALLER_ENVIRONMENT.get("npm_config_registry"),
    }
    return {name: value for name, value in given.items() if value}


def test_the_image_fires_a_job_as_its_user_on_a_read_only_root(tmp_path):
    image = build_image(tmp_path, build_arguments())
    variables = {"TOCSIN_BOOTSTRAP_KEY": KEY, "TOCSIN_EGRESS_ALLOW": "127.0.0.1:8080"}
    with isolated(), subprocess.Popen(image.start_command(variables)) as container:
        try:
            smoke_test = (sys.executable, "tools/smoke_test.py", URL, f"{URL}/healthz")
            run(*smoke_test, cwd=ROOT, env={"TOCSIN_KEY": KEY})
            index = httpx.get(f"{URL}/manual/search.json", trust_env=False, timeout=WAIT_TIMEOUT)
            assert index.json()
            pid = int(Path(f"/proc/{container.pid}/task/{container.pid}/children").read_text())

            def execute(*command):
                return run(*image.exec_command(pid, command), cwd=ROOT)

            status = execute("cat", "/proc/1/status")
            assert "Name:\ttocsin\n" in status
            assert "Uid:\t10001\t10001\t" in status
            assert "CapBnd:\t0000000000000000\n" in status
            assert "Read-only file system" in execute("sh", "-c", "! touch /tmp/file 2>&1")
            execute(*image.commands["HEALTHCHECK"])
            execute("etcd", "--version")
            execute("sh", "-c", "test -s /opt/tocsin/lib/*/*/tocsin/ui/static/licenses.md")

            execute("sh", "-c", f"kill -{signal.SIGTERM:d} 1")
            assert container.wait(WAIT_TIMEOUT) == 0
        finally:
            container.kill()
    assert image.path("/data/tocsin.db").stat().st_uid == 10001
