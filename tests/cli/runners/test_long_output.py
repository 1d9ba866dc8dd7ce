"""A real runner finds a job's keywords in the output that it drops."""

from contextlib import closing

import pytest

from tests.support.processes.process import wait_until
from tests.support.standalone.runner_host import Host

pytestmark = pytest.mark.needs("linux", "python39")

FILL = "yes line | head -c 3000000"
SECRET = "correct-horse"
LONGEST = "\U0001f514" * 200
FAILURE, SUCCESS = {"failure_keywords": ["FATAL", "ERROR"]}, {"success_keywords": ["done"]}
FOUND = 'the output contains "ERROR"'

LONG_OUTPUT = {
    "a failure keyword fails": (FAILURE, "echo ERROR", FOUND),
    "a similar word does not": (FAILURE, "echo ERRO R", None),
    "a success keyword counts": (SUCCESS, "echo done", None),
    "a missing one fails": (SUCCESS, "echo idle", "the output contains no success keyword"),
    "a failure keyword wins": (FAILURE | SUCCESS, "echo done ERROR", FOUND),
    "split across reads": (FAILURE, "printf ERR; sleep .1; echo OR", FOUND),
    "a keyword cannot guess a secret": ({"failure_keywords": ["correct-h"]}, "echo $PW", None),
    "the longest keyword": ({"success_keywords": [LONGEST]}, f"echo {LONGEST}", None),
}


@pytest.fixture(scope="module")
def host(server, tmp_path_factory):
    with closing(Host(tmp_path_factory.mktemp("host"))) as started:
        key = server.post("/runners", {"name": "db"})["key"]
        started.start([f"http://127.0.0.1:{server.port}"], key).wait_for_log("runner.connected")
        yield started


@pytest.mark.parametrize(
    ("keywords", "middle", "error"), LONG_OUTPUT.values(), ids=list(LONG_OUTPUT)
)
def test_keywords_count_in_dropped_output(server, host, keywords, middle, error):
    host.config.write_text(
        f"[commands.work]\nscript = '{FILL}; {middle}; {FILL}'\n"
        f"env.PW = '{SECRET}'\nsecret_env = ['PW']"
    )
    target = {"command": "work", "runner": ["db"], **keywords}
    job = server.post("/jobs", {"schedule": {"on_demand": True}, "target": target})
    run = server.post(f"/jobs/{job['id']}/trigger", expect=202)
    path = f"/executions/{run['id']}"
    wait_until(lambda: server.get(path)["finished_at"], "the command has ended")
    run = server.get(path)
    assert (run["state"], run["error"]) == ("failed" if error else "succeeded", error)
