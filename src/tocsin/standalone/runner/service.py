"""A systemd service of ours: starting it, and observing that the server accepts its polls."""

from __future__ import annotations

import os
import subprocess
import time
from contextlib import suppress
from pathlib import Path

from tocsin.standalone.runner.failure import Failed, run_program

CONNECT_TIMEOUT = 90
"""Seconds. The server refuses a host with a new state directory for up to a minute."""

_CONNECTED = "connected"
"""The file in the state directory with systemd's id of the last start that polled successfully."""


def record_connection(state_directory: Path) -> None:
    """In the service, record that the server has accepted a poll."""
    with suppress(KeyError, OSError):
        directory = os.environ.get("STATE_DIRECTORY") or state_directory
        Path(directory, _CONNECTED).write_text(os.environ["INVOCATION_ID"])


def has_systemd() -> bool:
    """Return whether systemd is this host's service manager."""
    return Path("/run/systemd/system").is_dir()


def is_host_stopping() -> bool:
    """Return whether systemd is stopping the host's services, for a reboot or a shutdown."""
    if not has_systemd():
        return False
    query = ["systemctl", "is-system-running"]
    with suppress(OSError, subprocess.TimeoutExpired):
        done = subprocess.run(query, capture_output=True, check=False, timeout=2)  # noqa: S603
        return done.stdout.strip() == b"stopping"
    return False


def restart_service(unit: str) -> None:
    """Enable the service and start it anew, which affects no running command."""
    run_program("systemctl", "daemon-reload")
    run_program("systemctl", "enable", "--quiet", unit)
    run_program("systemctl", "restart", unit)


def start_and_observe_service(unit: str, state_directory: str) -> None:
    """Restart the service and wait for a poll; raise ``Failed`` with its last lines of output."""
    started_at = time.time()
    try:
        restart_service(unit)
        _wait_for_poll(unit, state_directory)
    except Failed as error:
        options = ("--output=cat", "--quiet", f"--since=@{started_at:.6f}")
        lines = []
        with suppress(Failed, OSError):
            run_program("journalctl", "--sync")
            lines = run_program("journalctl", f"--unit={unit}", *options).splitlines()[-15:]
        raise Failed("\n  ".join([f"{error}. Its last lines:", *(lines or ["(none)"])])) from None


def _wait_for_poll(unit: str, state_directory: str) -> None:
    invocation, deadline = _running_invocation(unit), time.monotonic() + CONNECT_TIMEOUT
    while time.monotonic() < deadline:
        time.sleep(0.25)
        if not invocation or _running_invocation(unit) != invocation:
            raise Failed(f"{unit} exited after it started")
        with suppress(OSError):
            if Path(state_directory, _CONNECTED).read_text() == invocation:
                return
    raise Failed(f"{unit} has not polled the server within {CONNECT_TIMEOUT} s")


def _running_invocation(unit: str) -> str:
    shown = run_program("systemctl", "show", "--property=SubState,InvocationID", unit)
    values = dict(line.split("=", 1) for line in shown.splitlines())
    return values.get("InvocationID", "") if values["SubState"] == "running" else ""
