"""A warning reaches the program that has caused it."""

import os
import subprocess
import sys
from contextlib import closing

from tests.support.processes.process import KEY, Tocsin

PROGRAM = """
from tocsin.client import Client

renewal = {"at": "2040-01-01T00:00:00Z", "target": {"log": "renew"}}
with Client() as client:
    print(client.jobs.put("renewal", **renewal).warnings)
    client.jobs.cancel("renewal")
    job = client.jobs.put("renewal", **renewal)
    print(job.warnings[0].split(",")[0], type(job.data).__name__)
    print("stays cancelled" in client.jobs.put_many({"renewal": renewal}).warnings[0])
    print(client.jobs.get("renewal").warnings)
    client.jobs.delete("renewal")
"""


def test_a_program_without_a_home_or_logging_gets_the_warning_in_each_run(tmp_path):
    (home := tmp_path / "no-folder").touch()
    with closing(Tocsin(tmp_path)) as node:
        node.start()
        env = os.environ | {"TOCSIN_SERVER": f"http://127.0.0.1:{node.port}", "TOCSIN_KEY": KEY}
        env |= {"HOME": str(home), "XDG_STATE_HOME": str(home)}
        for _ in range(2):
            command = [sys.executable, "-W", "error", "-c", PROGRAM]
            done = subprocess.run(command, env=env, capture_output=True, text=True, check=False)
            assert "PUT /jobs/renewal: the job stays cancelled" in done.stderr
            assert done.stdout.splitlines() == ["()", "the job stays cancelled dict", "True", "()"]
