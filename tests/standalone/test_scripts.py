"""A job's script that begins with ``#!`` runs as it would from a file."""

import os
import pwd
import signal
import subprocess
from pathlib import Path

import pytest

from tests.support.process import wait_until
from tests.support.runner_host import AWAIT_GATE

pytestmark = pytest.mark.needs("linux", "python39")


@pytest.fixture(autouse=True)
def runner(host, node):
    host.define(named={"script": "#!/bin/bash -e\nfalse\necho $0"})
    host.start([node.url], node.key, "--allow-any-command")


def run_script(node, script, shell="/bin/sh", **fields):
    run = node.offer(script, shell=shell, **fields)
    return run.wait()["exit_code"], run.output


SCRIPTS = [
    "#!/bin/bash\nset -eo pipefail\nfalse | gzip >/dev/null\necho done\n",
    '#!/bin/bash -e\necho "$1"; cat\nfalse\necho unreached\n',
    '#! /usr/bin/env bash\n[[ ${BASH_SOURCE[0]} == "$0" ]] && basename "$0"\n',
    '#!/usr/bin/env -S A="b c" bash -eu\necho "$A"\necho "$UNSET" 2>&-\n',
    "#!/usr/bin/env python3\nimport sys\nprint(sys.argv[1:], input(), 'é')\nsys.exit(3)\n",
    '#!/usr/bin/perl -l\nprint "@ARGV ", <STDIN>;\nexit 4;\n',
    "#!/usr/bin/awk -f\nBEGIN { print ARGV[1]; exit 5 }\n",
]


@pytest.mark.slow
def test_a_script_gives_the_result_that_the_kernel_gives_for_its_file(node, tmp_path):
    file = tmp_path / "job"
    for script in SCRIPTS:
        file.write_text(script)
        file.chmod(0o700)
        options = {"env": {"PATH": "/usr/bin:/bin"}, "capture_output": True, "text": True}
        done = subprocess.run([file, "a b"], input="in", check=False, **options)
        for text in (script, "\ufeff" + script.replace("\n", "\r\n")):
            status, output = run_script(node, text, args=["a b"], stdin="in")
            assert (status, output[: len(done.stdout)]) == (done.returncode, done.stdout), text
            assert "unreached" not in output


@pytest.mark.parametrize("line", ["#!/bin/bash -eo pipefail # strict", "#!/usr/bin/env bash -e"])
def test_a_line_that_linux_would_refuse_keeps_its_options(node, line):
    assert run_script(node, f"{line}\necho a\nfalse\necho b", "/bin/bash") == (1, "a\n")


@pytest.mark.parametrize(
    ("line", "shell"),
    [
        ("#!/bin/bash -e", "/bin/dash"),
        ("#!/opt/missing/bash -e", "/bin/sh"),
        ("#!/usr/bin/env missing", "/bin/sh"),
    ],
)
def test_a_chosen_shell_or_a_missing_interpreter_leaves_the_script_to_the_shell(node, line, shell):
    assert run_script(node, f'{line}\nfalse\necho "$0 $1"', shell, args=["a"]) == (0, "job a\n")


def test_a_named_command_ignores_its_first_line(node):
    run = node.offer("named")
    assert (run.wait()["exit_code"], run.output) == (0, "named\n")


def test_python_imports_from_the_jobs_directory(node, tmp_path):
    (tmp_path / "shop.py").write_text("print('imported')")
    script = "#!/usr/bin/env python3\nimport shop"
    result = run_script(node, script, "/usr/bin/python3", directory=str(tmp_path))
    assert result == (0, "imported\n")


@pytest.mark.parametrize("user", [None, pytest.param("nobody", marks=pytest.mark.needs("root"))])
def test_only_its_user_can_read_the_file_and_it_is_gone_after_the_run(node, user):
    status, output = run_script(node, '#!/bin/sh\nstat -c "%n %u %a" "$0"', user=user)
    path, owner, mode = output.split()
    assert (status, int(owner)) == (0, pwd.getpwnam(user).pw_uid if user else os.geteuid())
    assert int(mode, 8) & 0o077 == 0
    assert not Path(path).parent.exists()


def test_the_file_of_a_killed_supervisor_is_removed_too(host, node):
    env = {"HOST_FOLDER": str(host.folder)}
    run = node.offer(f'#!/bin/sh\necho "$0 begun"\n{AWAIT_GATE}', shell="/bin/sh", env=env)
    run.wait_for_output("begun")
    path = Path(run.output.split()[0])
    assert path.exists()
    host.kill_supervisors(signal.SIGKILL)
    assert run.wait()["stopped"] == "lost"
    wait_until(lambda: not path.parent.exists(), "the file is removed")
