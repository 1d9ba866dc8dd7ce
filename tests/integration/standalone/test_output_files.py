"""A value arrives as it was written, or a run fails: a real server, runner and programs."""

import base64
import itertools
import re
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from tests.integration.released.releases import read
from tests.support.postgres.postgres import shared_server
from tests.support.processes.process import KEY, Tocsin, run_tocsin, wait_until
from tests.support.standalone.runner_host import Host

pytestmark = pytest.mark.needs("linux", "python39")

OUT = '"$TOCSIN_OUTPUT_V"'
NOISE = "seq -f 'v=row %.0f of the table of orders' 90000"
"""Over 3 MB of lines that look like the value."""

ARRIVES = {
    "a value": (f'echo "/srv/a b.dump" >{OUT}', "/srv/a b.dump"),
    "amid a trace and megabytes of output": (f"set -x; {NOISE}; printf new >{OUT}; {NOISE}", "new"),
    "after a warning": (f"(echo warning >&2; echo 17) >{OUT}", "17"),
    "CRLF and a BOM go, and spaces stay": (f"printf '\\357\\273\\277 a \\r\\n' >{OUT}", " a "),
    "a literal mask": (f"echo 'u:***@h' >{OUT}", "u:***@h"),
    "what only looks like a credential": (f"echo postgres://u:pw@h/db >{OUT}", "postgres://u:pw@h/db"),
    "a file that is moved into place": (f"echo x >{OUT}.new; mv {OUT}.new {OUT}", "x"),
    "the form for both versions": ('echo v=x; echo x >"${TOCSIN_OUTPUT_V:-/dev/null}"', "x"),
}  # fmt: skip
FAILS_PARENT = {
    "an old script": ("echo v=x", 'as in `echo "${v?}" > "$TOCSIN_OUTPUT_V"`'),
    "its own name in the file": (f"echo v=x >{OUT}", "begins with its own name and = in line 1"),
    "Latin-1": (f"printf 'a\\ncaf\\351\\n' >{OUT}", "is not UTF-8 in line 2"),
    "-print0": (f"find /usr -maxdepth 1 -print0 >{OUT}", "without -print0"),
    "a long line": (f"head -c 800 /dev/zero | base64 -w0 >{OUT}", "1,068 characters in line 1"),
    "too many lines": (f"seq 10001 >{OUT}", "has 10,001 lines, and at most 10,000"),
    "too many bytes": (f"seq -f %0900.0f 2000 >{OUT}", "at most 1 MiB"),
    "a link": (f'echo x >"$DIR/linked"; ln -s "$DIR/linked" {OUT}', "is a link, pipe or folder"),
    "a pipe": (f"mkfifo {OUT}", "is a link, pipe or folder"),
    "a stored secret": (f'echo "s3://u:$KEY@h" >{OUT}', "contains the secret STORAGE_KEY"),
}
FAILS_CHILD = {
    "an empty file": (f": >{OUT}", "gave an empty output"),
    "a failed command in an echo": (f'echo "$(false)" >{OUT}', "gave an empty output"),
    "the lines of base64": (f"head -c 90 /dev/zero | base64 >{OUT}", "needs one line, but the run"),
}


class Chains:
    def __init__(self, home, stack):
        self.home, self._stack, self._numbers = home, stack, itertools.count()
        self.node = stack.enter_context(closing(Tocsin(home))).start()
        self.url = f"http://127.0.0.1:{self.node.port}"
        self.node.client.put("/api/v1/secrets/STORAGE_KEY", json={"value": "correct-horse"})
        self.host = self.add_host("new", "db")

    def add_host(self, name, label, download=None):
        host = self._stack.enter_context(closing(Host(self.home / name, download=download)))
        key = self.node.post("/runners", {"name": name, "labels": [label]})["key"]
        host.start([self.url], key, "--allow-any-command").wait_for_log("runner.connected")
        return host

    def run(self, script, *, target=(), **fields):
        """Run a parent to its end. Its child prints what it gets."""
        self.name = f"parent-{next(self._numbers)}"
        env = {"DIR": str(self.home), "KEY": "{{ secret.STORAGE_KEY }}"}
        own = {"command": f"#!/bin/bash\nset -eo pipefail\n{script}", "env": env} if script else {}
        own = {**own, "runner": ["db"], **dict(target)}
        self.node.post("/jobs", {"name": self.name, "outputs": ["v"], "target": own, **fields})
        child = {
            "command": '#!/bin/sh\nprintf %s "$1"',
            "runner": ["db"],
            "args": ["{{ param.v }}"],
        }
        takes = {"after": [self.name], "params": {"v": {"inherit": True}}}
        self.node.post("/jobs", {"name": f"{self.name}-child", "target": child, **takes})
        self.node.post(f"/jobs/{self.name}/trigger", expect=202)
        return self.wait_for(self.name)

    def wait_for(self, job):
        def find():
            runs = self.node.get(f"/jobs/{job}/executions")["items"]
            return next((run for run in runs if run["state"] in {"succeeded", "failed"}), None)

        return wait_until(find, f"{job} has ended")

    def received(self):
        run = self.wait_for(f"{self.name}-child")
        assert run["state"] == "succeeded", run["error"]
        chunks = self.node.get(f"/executions/{run['id']}/output")["items"]
        return "".join(chunk["text"] for chunk in chunks)


@pytest.fixture(scope="module")
def chains(tmp_path_factory):
    with ExitStack() as stack:
        yield Chains(tmp_path_factory.mktemp("chains"), stack)


@pytest.mark.parametrize("case", ARRIVES)
def test_a_value_arrives_as_it_was_written(chains, case):
    script, value = ARRIVES[case]
    assert (chains.run(script).get("outputs"), chains.received()) == ({"v": value}, value)


@pytest.mark.parametrize("case", FAILS_PARENT)
def test_a_success_without_a_usable_output_fails_and_needs_a_check(chains, case):
    script, why = FAILS_PARENT[case]
    run = chains.run(script)
    assert (run["state"], run["error_kind"], run.get("outputs")) == ("failed", "output", None)
    assert why in run["error"]
    assert "correct-horse" not in str(run)


@pytest.mark.parametrize("case", FAILS_CHILD)
def test_a_child_that_does_not_get_one_line_fails_without_a_call(chains, case):
    script, why = FAILS_CHILD[case]
    parent, child = chains.run(script), chains.wait_for(f"{chains.name}-child")
    assert (parent["state"], child["state"], child["started_at"]) == ("succeeded", "failed", None)
    assert why in child["error"]
    assert f"`tocsin runs retry {parent['id']}`" in child["error"]


def test_a_misspelt_variable_fails_the_redirection(chains):
    run = chains.run('echo x >"$TOCSIN_OUTPUT_W"')
    assert (run["error_kind"], run.get("outputs")) == ("exit", None)


def test_each_attempt_has_new_files_which_are_gone_afterwards(chains):
    script = f'echo "$TOCSIN_ATTEMPT" >>{OUT}; echo {OUT} >>"$DIR/paths"; ((TOCSIN_ATTEMPT == 2))'
    chains.run(script, retry={"max_attempts": 2, "on": ["exit"], "initial": "1s"})
    assert chains.received() == "2"
    folders = {Path(path).parent for path in (chains.home / "paths").read_text().split()}
    assert [folder.exists() for folder in folders] == [False, False]


def test_a_named_command_gives_outputs_but_not_one_of_its_secret_variables(chains):
    secret = {"env": {"PGPASSWORD": "battery-staple"}, "secret_env": ["PGPASSWORD"]}
    chains.host.define(
        plain={"script": f"echo x >{OUT}", **secret},
        leaky={"script": f'echo "$PGPASSWORD" >{OUT}', **secret},
    )
    assert chains.run(None, target={"command": "plain"})["outputs"] == {"v": "x"}
    run = chains.run(None, target={"command": "leaky"})
    assert "contains the secret PGPASSWORD" in run["error"]
    assert "battery-staple" not in str(run)


@pytest.mark.needs("root")
def test_another_user_writes_its_own_file_but_a_file_of_somebody_else_is_refused(chains):
    assert chains.run(f"id -un >{OUT}", target={"user": "nobody"})["outputs"] == {"v": "nobody"}
    assert "belongs to another user" in chains.run(f"echo x >{OUT}; chown nobody {OUT}")["error"]


@pytest.mark.slow
@pytest.mark.needs("postgres", "jq")
def test_the_values_of_real_programs_arrive_under_a_trace_and_amid_megabytes(chains):
    postgres = shared_server()
    (folder := chains.home / "exports").mkdir()
    for name in ("a b.csv", "café.csv"):
        (folder / name).touch()
    psql = f"{postgres.binaries}/psql -h 127.0.0.1 -p {postgres.port} -U postgres -At"
    programs = {
        f"{psql} -c 'SELECT generate_series(1, 3)'": "1\n2\n3",
        f"{psql} -c 'SELECT 1 WHERE false'": "",
        """echo '[{"id": "x"}, {"id": 7}]' | jq -r '.[].id'""": "x\n7",
        "echo '[1,2]' | jq .": "[\n  1,\n  2\n]",
        "echo '[1, 2]' | jq -c .": "[1,2]",
        f"find {folder} -type f | sort": f"{folder}/a b.csv\n{folder}/café.csv",
        "head -c 90 /dev/zero | base64": base64.encodebytes(bytes(90)).decode().strip(),
        "head -c 90 /dev/zero | base64 -w0": base64.b64encode(bytes(90)).decode(),
    }
    for program, value in programs.items():
        run = chains.run(f"set -x; {NOISE}; {program} >{OUT}; {NOISE}")
        assert run["outputs"] == {"v": value}, program
        if value and "\n" not in value:
            assert chains.received() == value
        else:
            assert chains.wait_for(f"{chains.name}-child")["error_kind"] == "not_started"


@pytest.mark.slow
def test_an_old_runner_does_the_work_and_its_error_has_the_command_that_saves_the_night(chains):
    chains.add_host("old", "legacy", read("0054", "tocsin.pyz"))
    script = 'touch "$DIR/dumped"; echo v=x; echo x >"${TOCSIN_OUTPUT_V:-/dev/null}"'
    chains.run(script, target={"runner": ["legacy"]}, schedule={"cron": "0 0 1 1 *"})
    night = chains.node.post(
        f"/jobs/{chains.name}/trigger", {"fire_time": "2026-01-01"}, expect=202
    )
    error = wait_until(lambda: chains.node.get(f"/executions/{night['id']}")["error"], "it ends")
    assert (chains.home / "dumped").exists()
    assert "upgrade the runner old to 0.11.0 or newer" in error
    command = re.findall("`tocsin (.*?)`", error)[-1].replace("VALUE", "by-hand")
    env = {"TOCSIN_SERVER": chains.url, "TOCSIN_KEY": KEY, "HOME": str(chains.home)}
    done = run_tocsin(*command.split(), env=env, cwd=chains.home)
    assert done.returncode == 0, done.stdout
    child = f"/jobs/{chains.name}-child/trigger"
    chains.node.post(child, {"fire_time": "2026-01-01"}, expect=202)
    assert chains.received() == "by-hand"
