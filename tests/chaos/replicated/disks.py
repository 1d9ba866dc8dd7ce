"""Disk faults: slow syncs, and snapshots as a hypervisor takes and restores them."""

import contextlib
import os
import shutil
import signal
import subprocess

from tests.support.processes.process import die_together


@contextlib.contextmanager
def slow_syncs(node, *, seconds):
    """Delay every sync of a running node and of its etcd member."""
    command = [
        *("strace", "--follow-forks", "--quiet=all", f"--output={os.devnull}"),
        "--trace=fsync,fdatasync",
        f"--inject=fsync,fdatasync:delay_exit={round(seconds * 1e6)}",
        *(f"--attach={pid}" for pid in (node.pid, node.etcd_pid)),
    ]
    with subprocess.Popen([*die_together(), *command]) as tracer:
        try:
            yield
            assert tracer.poll() is None, "strace could not attach"
        finally:
            tracer.terminate()


def take_snapshots(*nodes):
    """Copy the files of running nodes while all of them are paused."""
    with contextlib.ExitStack() as paused:
        for node in nodes:
            for pid in (node.pid, node.etcd_pid):
                os.kill(pid, signal.SIGSTOP)
                paused.callback(os.kill, pid, signal.SIGCONT)
        for node in nodes:
            shutil.rmtree(node.home / "snapshot", ignore_errors=True)
            (node.home / "snapshot").mkdir()
            _copy(_files(node), node.home / "snapshot")


def restore_snapshot(node):
    wipe(node)
    _copy((node.home / "snapshot").iterdir(), node.database.parent)


def wipe(node):
    for path in _files(node):
        (shutil.rmtree if path.is_dir() else os.unlink)(path)


def _files(node):
    return list(node.database.parent.glob(f"{node.database.name}*"))


def _copy(paths, folder):
    subprocess.run(["cp", "--archive", "--sparse=always", *paths, folder], check=True)
