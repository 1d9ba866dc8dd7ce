"""The work of both applications. Each function records its runs in a file."""

import fcntl
import json
import os
import signal
import time
from functools import wraps
from pathlib import Path

ENTRIES = os.environ.get("ENTRIES", "").split()
EVERY = int(os.environ.get("EVERY", "2"))
WATCH = {"interval": float(os.environ.get("INTERVAL", "1")), "grace": os.environ.get("GRACE", "1m")}
WATCH |= json.loads(os.environ.get("WATCH", "{}"))


def record(name):
    with Path(f"{name}.runs").open("ab") as runs:
        runs.write(b".")


def healthy():
    record("healthy")


def fails():
    record("fails")
    raise OSError("disk full")


def killed():
    record("killed")
    os.kill(os.getpid(), signal.SIGKILL)


def hangs():
    record("hangs")
    time.sleep(600)


def behind_lock(function):
    """Run the function unless another process does. A `silently_…` one then returns `None`."""

    @wraps(function)
    def run():
        from tocsin.client import Skipped

        record(name := function.__name__)
        with Path(f"{name}.lock").open("w") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                return None if name.startswith("silently") else Skipped.LOCKED
            return function()

    return run


@behind_lock
def locked_hangs():
    hangs()


@behind_lock
def silently_locked_hangs():
    hangs()


@behind_lock
def locked_fails():
    outlasts_interval()
    fails()


@behind_lock
def locked_healthy():
    outlasts_interval()


def outlasts_interval():
    time.sleep(1.4 * EVERY)


def idle():
    from tocsin.client import Skipped

    return Skipped.NOTHING_TO_DO


SKIPPING = (locked_hangs, silently_locked_hangs, locked_fails, locked_healthy, idle)


def hang_on_request():
    """Block the caller, which is the scheduler's loop, while a file says so."""
    while Path("hang").exists():
        time.sleep(0.1)
