"""A host with a runner from the single file, observed through ``/proc`` and a ledger."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
from pathlib import Path

from tests.support.processes.process import (
    WAIT_TIMEOUT,
    clean_environment,
    die_together,
    wait_until,
)
from tests.support.standalone.single_file import single_file

STUBBORN = """
trap '' TERM
(setsid sh -c 'trap "" TERM; exec sleep 600' &)
(env -i HOST_FOLDER="$HOST_FOLDER" setsid sleep 600 >/dev/null 2>&1 &)
sleep 600 &
echo forked
wait
"""
"""Ignores TERM, and leaves its session, its parent and its environment."""

AWAIT_GATE = 'until [ -e "$HOST_FOLDER/gate" ]; do sleep 0.05; done'
"""Waits for ``Host.open_gate``."""


class Host:
    def __init__(self, folder, *, state=None, download=None):
        folder.mkdir(exist_ok=True)
        self.folder = folder
        self.state = state or folder / "state"
        self.config = folder / "runner.toml"
        self.program = [single_file(folder, download)]
        self.process = None
        self._log = folder / "runner.log"
        self.define()

    def define(self, **commands):
        """Write the local file. Each script first writes its run to the ledger."""
        lines = []
        for name, given in commands.items():
            fields = {"script": given} if isinstance(given, str) else dict(given)
            env = {"HOST_FOLDER": str(self.folder), **fields.pop("env", {})}
            if "script" in fields:
                entry = 'echo "$TOCSIN_EXECUTION_ID $TOCSIN_ATTEMPT" >>"$HOST_FOLDER/ledger"'
                fields["script"] = f"{entry}\n{fields['script']}"
            lines += [f"[commands.{name}]", *(f"{k} = {json.dumps(v)}" for k, v in fields.items())]
            lines += [f"env.{key} = {json.dumps(value)}" for key, value in env.items()]
        new = self.config.with_suffix(".new")
        new.write_text("\n".join(lines))
        new.chmod(0o644)
        new.replace(self.config)

    def set_up(self, *options, status=0, env=None):
        """Run ``tocsin runner setup`` with the folder as the root; return all that it printed."""
        self.config = self.folder / "etc/tocsin/runner.toml"
        line = [*self.program, "runner", "setup", "--root", self.folder, *options]
        done = subprocess.run(
            line,
            env={"PATH": os.environ["PATH"], **(env or {})},
            capture_output=True,
            text=True,
            timeout=WAIT_TIMEOUT,
            check=False,
        )
        assert done.returncode == status, done.stdout + done.stderr
        return done.stdout + done.stderr

    def start(self, servers, key, *options, env=None):
        self._line = [*self.program, "runner", "--config", self.config, "--state-dir", self.state]
        self._line += [f"--server={url}" for url in servers] + list(options)
        self._env = clean_environment(
            {"TOCSIN_KEY": key, "RUNNER_FOLDER": str(self.folder), **(env or {})}
        )
        return self.restart()

    def restart(self):
        with self._log.open("ab") as log:
            self.process = subprocess.Popen(
                [*die_together(), *self._line], env=self._env, stdin=subprocess.DEVNULL, stderr=log
            )
        return self

    def kill(self, number=signal.SIGKILL):
        self.process.send_signal(number)
        return self.process.wait(WAIT_TIMEOUT)

    def open_gate(self):
        (self.folder / "gate").touch()

    def log(self):
        return self._log.read_text() if self._log.exists() else ""

    def wait_for_log(self, text, count=1):
        wait_until(lambda: self.log().count(text) >= count, f"the runner logs {text}")

    def ledger(self):
        """The execution and attempt of each start, as the commands recorded them."""
        path = self.folder / "ledger"
        lines = path.read_text().splitlines() if path.exists() else []
        return [(line.split()[0], int(line.split()[1])) for line in lines]

    def command_pids(self):
        return _pids_with(f"HOST_FOLDER={self.folder}")

    def sleepers(self):
        """The processes of commands that run ``sleep 600``."""
        found = []
        for pid in self.command_pids():
            with contextlib.suppress(OSError):
                if Path(f"/proc/{pid}/cmdline").read_bytes() == b"sleep\x00600\x00":
                    found.append(pid)
        return found

    def supervisor_pids(self):
        return _pids_with(f"RUNNER_FOLDER={self.folder}") - {self.process.pid}

    def kill_supervisors(self, number=signal.SIGKILL):
        return _kill(self.supervisor_pids(), number)

    def close(self):
        if self.process is not None:
            self.kill()
            # A supervisor that outlived its command would report the kill as the run's result.
            wait_until(lambda: not self.kill_supervisors(), "no supervisor is left")
            wait_until(lambda: not _kill(self.command_pids()), "no command is left")
        assert "Traceback" not in self.log(), self.log()


def _kill(pids, number=signal.SIGKILL):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)
    return pids


def _pids_with(variable):
    found = set()
    for path in Path("/proc").iterdir():
        with contextlib.suppress(OSError):
            if path.name.isdigit() and variable.encode() in (path / "environ").read_bytes().split(
                b"\0"
            ):
                found.add(int(path.name))
    return found


@contextlib.contextmanager
def small_disk(path, megabytes=8):
    """Mount a small file system, or yield ``None`` without the right to."""
    path.mkdir()
    mount = ["mount", "-t", "tmpfs", "-o", f"size={megabytes}m", "tmpfs", path]
    if (
        not shutil.which("mount")
        or subprocess.run(mount, capture_output=True, check=False).returncode
    ):
        yield None
        return
    try:
        yield path
    finally:
        subprocess.run(["umount", "--lazy", path], check=True)


def fill(disk):
    with (disk / "filler").open("ab", buffering=0) as filler, contextlib.suppress(OSError):
        while filler.write(b"x" * 4_096):
            pass


@contextlib.contextmanager
def no_space(disk):
    """Shrink a ``small_disk`` to what is in use, which costs less than filling a large one."""

    def resize(size):
        line = ["mount", "-o", f"remount,size={size}", disk]
        return subprocess.run(line, capture_output=True, check=False).returncode == 0

    total = shutil.disk_usage(disk).total
    wait_until(lambda: resize(shutil.disk_usage(disk).used), "nothing was written meanwhile")
    try:
        yield
    finally:
        assert resize(total)
