"""A job under the script for ``SHELL`` behaves as under its shell. project/hosts has real crons."""

import os
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from tests.support.processes.process import WAIT_TIMEOUT, wait_until
from tocsin.standalone.watch import shell_script
from tocsin.standalone.watch.shell_script import parse_result, render, take_output

pytestmark = pytest.mark.needs("linux")


class Scene:
    """A script for ``/bin/bash`` whose messages go to a file."""

    def __init__(self, folder, sh):
        self.folder, self.path, self._log = folder, folder / "bash", folder / "log"
        self._sh, self._logger = sh, folder / "logger"
        self._logger.write_text(f'#!/bin/sh\necho "$5" >> {self._log}\n')
        self._logger.chmod(0o755)
        self.variables = {"PATH": "/usr/bin:/bin", "status": "a b", "file": "c"}
        self.install(reports=True)

    def install(self, *, reports):
        text = render("/bin/bash", reports=reports).replace("/bin/sh", str(self._sh))
        self.path.write_text(text.replace("/usr/bin/logger", str(self._logger)))
        self.path.chmod(0o755)

    def start(self, command, shell=None):
        """Start a job as cron does."""
        shell = str(shell or self.path)
        env = {"SHELL": shell, **self.variables}
        return subprocess.Popen(
            ["env", "--default-signal", shell, "-c", command],
            env=env,
            cwd=self.folder,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            start_new_session=True,
        )

    def run(self, command, shell=None):
        with self.start(command, shell) as job:
            output = job.communicate(b"input\n", timeout=WAIT_TIMEOUT)[0]
        return output, job.returncode

    @property
    def results(self):
        lines = self._log.read_text().splitlines() if self._log.exists() else []
        return list(map(parse_result, lines))


@pytest.fixture(params=["dash", "bash"])
def scene(request, tmp_path, monkeypatch):
    """``/bin/sh`` is dash on Debian, and bash on Red Hat."""
    (tmp_path / "sh").symlink_to(shutil.which(request.param) or "/bin/sh")
    (tmp_path / "output").mkdir()
    monkeypatch.setattr(shell_script, "OUTPUT_DIRECTORY", str(tmp_path / "output"))
    return Scene(tmp_path, tmp_path / "sh")


PROBE = r"""
echo "$0 $SHELL $# $-"; cat; echo error >&2; printf 'a\0b\377'; env | sort | grep -v ^SHLVL=
ls /proc/self/fd; grep -E '^Sig(Ign|Blk)' /proc/self/status; umask
read -r _ _ _ _ group session _ < /proc/$$/stat; echo $((group - $$)) $((session - $$))
(sleep 0.1; echo child) & exit 3
"""


@pytest.mark.parametrize("state", ["with output", "without output", "no logger", "after undo"])
def test_a_job_sees_and_prints_the_same_as_without_the_script(scene, state):
    if state == "without output":
        (scene.folder / "output").rmdir()
    if state == "no logger":
        (scene.folder / "logger").unlink()
    scene.install(reports=state != "after undo")
    assert scene.run(PROBE) == scene.run(PROBE, "/bin/bash")
    assert [result.status for result in scene.results] == [3] * state.endswith("output")


def test_a_job_that_looks_for_itself_finds_no_other_process(scene):
    with scene.start("echo ready; read line # needle") as job:
        job.stdout.readline()
        assert b"needle" not in Path(f"/proc/{job.pid}/cmdline").read_bytes()


def test_the_options_that_a_crontab_sets_for_bash_apply_only_to_the_job(scene):
    scene.variables["SHELLOPTS"] = "errexit:nounset:pipefail"
    command = "echo $SHELLOPTS; false | true; echo not reached"
    assert scene.run(command) == scene.run(command, "/bin/bash")
    assert [result.status for result in scene.results] == [1]


def test_pipefail_is_not_set(scene):
    assert scene.run("false | true") == (b"", 0)


@pytest.mark.parametrize("name", ["HUP", "INT", "TERM", "USR1"])
def test_a_signal_reaches_the_job_which_decides_its_status(scene, name):
    command = (
        f"trap 'echo caught; exit 7' {name}; echo ready; for _ in {{1..600}}; do read -t 0.05; done"
    )
    with scene.start(command) as job:
        job.stdout.readline()
        # The script sets its traps just after it has started the job.
        wait_until(lambda: not Path(f"/proc/{job.pid}/fd/3").exists(), "the script waits")
        os.killpg(job.pid, getattr(signal, f"SIG{name}"))
        assert (job.stdout.read(), job.wait()) == (b"caught\n", 7)
    assert [result[:2] for result in scene.results] == [(str(job.pid), 7)]


def test_a_job_that_kills_its_whole_group_is_reported_and_adds_nothing_to_the_mail(scene):
    assert scene.run("echo last; kill -9 0") == (b"last\n", 137)
    assert take_output(scene.results[0].output, os.getuid()) == "last"


def test_the_result_does_not_wait_for_a_background_child(scene):
    with scene.start("exec 3<&0; (read line <&3; echo $line) & exit 2") as job:
        wait_until(lambda: scene.results, "the result is logged")
        assert job.communicate(b"late\n")[0] == b"late\n"


def test_all_output_has_arrived_when_the_script_exits(scene):
    """Debian's cron collects the output in a file, and mails it at that moment."""
    slow_tee = "sleep 0.2 && /usr/bin/tee /dev/fd/6"
    scene.path.write_text(scene.path.read_text().replace("/usr/bin/tee /dev/fd/6", slow_tee))
    with (scene.folder / "mail").open("wb") as mail:
        subprocess.run([scene.path, "-c", "echo last"], stdout=mail, check=True)
    assert (scene.folder / "mail").read_text() == "last\n"


def test_only_the_last_lines_of_a_failure_are_kept_in_a_private_file(scene):
    assert scene.run("echo fine") == (b"fine\n", 0)
    assert scene.run("seq 100000; exit 1")[0].count(b"\n") == 100_000
    [path] = (scene.folder / "output").iterdir()
    assert path.stat().st_mode & 0o777 == 0o600
    assert take_output(path.name, os.getuid() + 1) == ""
    lines = take_output(scene.results[1].output, os.getuid()).splitlines()
    assert (lines[0], lines[-1], path.exists()) == ("99951", "100000", False)


@pytest.mark.parametrize("make", [os.symlink, os.link, lambda _, path: os.mkfifo(path)])
def test_output_is_read_only_from_a_plain_file(tmp_path, monkeypatch, make):
    monkeypatch.setattr(shell_script, "OUTPUT_DIRECTORY", str(tmp_path))
    (tmp_path / "private").write_text("secret")
    make(tmp_path / "private", tmp_path / "name")
    assert take_output("name", os.getuid()) == ""
