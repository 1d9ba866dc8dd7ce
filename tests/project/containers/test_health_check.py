"""The health checks of the image and of Compose, against a node that is process 1."""

import json
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest
import trustme

from tests.project.deploy.deploy_files import DEPLOY, instruction, read
from tests.support.processes.process import (
    Tocsin,
    clean_environment,
    free_port,
    tocsin_command,
    wait_until,
)
from tests.support.scale import sampled

pytestmark = pytest.mark.needs("linux", "user-namespaces")


class Container(Tocsin):
    """A node in a process namespace of its own."""

    def command(self):
        unshare = ["unshare", "--map-root-user", "--pid", "--mount-proc", "--kill-child"]
        return [*unshare, *tocsin_command(), "serve", "--log-format=json", *self.options]

    def execute(self, command, **variables):
        namespaces = Path(f"/proc/{self.pid}/ns")
        enter = [f"--user={namespaces}/user", f"--mount={namespaces}/mnt", "--preserve-credentials"]
        assert command[0] == "python"
        return subprocess.run(
            ["nsenter", *enter, sys.executable, *command[1:]],
            env=clean_environment(self.env | variables),
            check=False,
        ).returncode


def health_checks():
    [line] = instruction("HEALTHCHECK")
    yield json.loads(line[line.index("[") :])
    for path in DEPLOY.glob("compose*.yaml"):
        yield read(path)["services"]["tocsin-1"]["healthcheck"]["test"][1:]


@pytest.mark.parametrize("case", sampled(["plain", "variables", "options"], "variables"))
def test_health_checks_follow_the_address_and_tls_of_the_node(case, tmp_path):
    pem = str(tmp_path / "node.pem")
    trustme.CA().issue_cert("tocsin.example.com").private_key_and_cert_chain_pem.write_to_path(pem)
    variables, options = {"TOCSIN_PORT": str(free_port())}, ["--host", "0.0.0.0"]
    if case == "variables":
        variables |= {"TOCSIN_TLS_CERT": pem, "TOCSIN_TLS_KEY": pem}
    if case == "options":
        options += ["--host=127.0.0.2", f"--port={free_port()}", "--tls-cert", pem]
        options += ["--tls-key", pem]
    with closing(Container(tmp_path, env=variables, options=options)) as node:
        node.start(ready=False).wait_listening()
        for command in health_checks():
            wait_until(lambda command=command: node.execute(command) == 0, f"{command} passes")
        assert node.execute([*command[:-1], "/api/v1/jobs"]) == 1
        if case != "options":
            assert node.execute(command, TOCSIN_PORT=str(free_port())) == 1
