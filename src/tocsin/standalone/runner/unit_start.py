"""A command with ``unit``: start a systemd service, print its journal, and exit with its result.

``systemctl start --wait`` needs D-Bus, ends at the first of several tries, and takes a stop for a
success. ``journalctl --follow`` could lose the last lines.
"""

from __future__ import annotations

import os
import signal
import subprocess
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress

from tocsin.standalone.runner.failure import Failed, run_program
from tocsin.standalone.units import RUN_PROPERTIES, find_failure, has_ended, show_units, was_killed

_ENDED_AT = "InactiveEnterTimestampMonotonic"
_STOPPED = 128 + signal.SIGTERM
_TRIES = 30
"""Systemd does not respond while it is being upgraded."""


def start_unit(scope: str, name: str, *conditions: str) -> int:
    """Run a service of ``--system`` or ``--user``, and return the command's exit status.

    As in systemd, an unmet ``Condition…`` is no failure, but an unmet ``Assert…`` is.
    """
    try:
        if scope == "--user":
            _require_user_manager()
        for kind, status in (("Condition", 0), ("Assert", 1)):
            if not _hold([text for text in conditions if text.startswith(kind)]):
                return status
        return _ServiceRun(scope, name).run()
    except (Failed, OSError) as error:
        _print(f"{error}\n")
        return 1


class _ServiceRun:
    def __init__(self, scope: str, name: str) -> None:
        self._scope, self._name = scope, name
        self._witness = f"tocsin-witness-{os.getpid()}.service"
        """Systemd stops it when somebody stops the service, and until then keeps the result."""
        self._cursor = ""
        self._is_cancelled = False

    def run(self) -> int:
        signal.signal(signal.SIGTERM, self._cancel)
        self._read_journal("--lines=1")
        self._remove_witness()
        settings = (
            f"--unit={self._witness}",
            f"-pPartOf={self._name}",
            "-pStartLimitIntervalSec=0",
        )
        run_program("systemd-run", self._scope, "-qr", *settings, "true")
        try:
            before = self._show(self._name)[_ENDED_AT]
            return _STOPPED if self._is_cancelled else self._judge(before, self._start_and_follow())
        finally:
            self._remove_witness()

    def _start_and_follow(self) -> int:
        command = ["systemctl", self._scope, "start", "--", self._name]
        with subprocess.Popen(command) as start:  # noqa: S603
            while start.poll() is None or _is_busy(self._show(self._name)):
                time.sleep(1)
                _print(self._read_journal())
        try:
            run_program("journalctl", "--sync")
        except Failed:
            time.sleep(1)
        _print(self._read_journal())
        return start.returncode

    def _judge(self, ended_before: str, start_status: int) -> int:
        while _is_busy(witness := self._show(self._witness)):
            time.sleep(1)
        if self._is_cancelled or witness["ActiveState"] == "inactive":
            _print(f"{self._name} was stopped\n")
            return _STOPPED
        service = self._show(self._name)
        if service[_ENDED_AT] == ended_before:  # It did not start.
            return start_status
        if not (failure := find_failure(service)):
            return 0
        _print(f"{self._name}: {failure}\n")
        status = int(service["ExecMainStatus"])
        if was_killed(service):
            status += 128
        return status or 1

    def _cancel(self, *_: object) -> None:
        self._is_cancelled = True
        self._control("stop", "--no-block", self._name)

    def _remove_witness(self) -> None:
        for verb in ("stop", "reset-failed"):
            self._control(verb, self._witness)

    def _control(self, *words: str) -> None:
        with suppress(Failed):
            run_program("systemctl", self._scope, *words)

    def _show(self, name: str, tries: int = _TRIES) -> Mapping[str, str]:
        try:
            (unit,) = show_units([name], f"{RUN_PROPERTIES},Job,{_ENDED_AT}", self._scope).values()
        except Failed:
            if not tries:
                raise
            time.sleep(1)
            return self._show(name, tries - 1)
        return unit

    def _read_journal(self, *options: str) -> str:
        command = ["journalctl", "--quiet", "--output=cat", "--show-cursor", f"--unit={self._name}"]
        command += ["--user"] if self._scope == "--user" else []
        command += [f"--after-cursor={self._cursor}"] if self._cursor else []
        with suppress(Failed):
            lines, found, cursor = run_program(*command, *options).rpartition("-- cursor: ")
            self._cursor = cursor.strip() if found else self._cursor
            return lines
        return ""


def _is_busy(unit: Mapping[str, str]) -> bool:
    return bool(unit["Job"]) or not has_ended(unit)


def _require_user_manager() -> None:
    os.environ["XDG_RUNTIME_DIR"] = f"/run/user/{os.getuid()}"
    try:
        run_program("systemctl", "--user", "show", "--property=Version")
    except Failed:
        remedy = f"loginctl enable-linger {os.environ['LOGNAME']}"
        raise Failed(f"the user's systemd is not running; run: {remedy}") from None


def _hold(conditions: Sequence[str]) -> bool:
    if not conditions:
        return True
    # Before version 243, the unknown verb exits with the status of a false condition.
    command = ["systemd-analyze", "condition"]
    run_program(*command, "ConditionPathExists=/")
    return not subprocess.run([*command, *conditions], check=False).returncode  # noqa: S603


def _print(text: str) -> None:
    with open(1, "wb", closefd=False) as output:
        output.write(os.fsencode(text))
