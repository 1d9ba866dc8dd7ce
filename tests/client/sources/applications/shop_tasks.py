"""The work of both applications. Each function records its runs in a file."""

import json
import os
import signal
import time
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


def hang_on_request():
    """Block the caller, which is the scheduler's loop, while a file says so."""
    while Path("hang").exists():
        time.sleep(0.1)
