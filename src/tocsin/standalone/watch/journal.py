"""Reading the messages of cron, anacron and systemd from the journal."""

from __future__ import annotations

import json
import os
import subprocess
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from tocsin.standalone.runner.failure import Failed
from tocsin.standalone.watch.shell_script import IDENTIFIER

Message = Mapping[str, str]

DROPPED = "a596d6fe7bfa4994828e72309e95d61e"
"""The id of the notice that a service has exceeded the journal's rate limit."""

DAEMONS = ("cron", "crond")
"""The names under which Debian's cron and cronie log what is not about a run."""

_SENDERS = (*DAEMONS, "CRON", "/USR/SBIN/CRON", "CROND", "anacron", IDENTIFIER)
_MATCHES = (
    *(f"SYSLOG_IDENTIFIER={name}" for name in _SENDERS),
    *("+", "_PID=1", "_UID=0"),
    *("+", f"MESSAGE_ID={DROPPED}", "_TRANSPORT=driver"),
)
_FIELDS = (
    "MESSAGE,MESSAGE_ID,SYSLOG_IDENTIFIER,_PID,_UID,_TRANSPORT,UNIT,INVOCATION_ID,JOB_TYPE,"
    "JOB_RESULT,UNIT_RESULT,EXIT_CODE,EXIT_STATUS"
)


def read_messages(cursor: str, since: float) -> Iterator[Message]:
    """Yield messages up to the present, from that at a cursor or else from a Unix time."""
    return _read(f"--cursor={cursor}" if cursor else f"--since=@{since:.6f}", _MATCHES)


def read_past_errors() -> Iterator[Message]:
    """Yield what Debian's cron has logged about crontabs, as it does only on loading them."""
    matches = ("SYSLOG_IDENTIFIER=cron", "_TRANSPORT=syslog", f"_BOOT_ID={current_boot()}")
    return _read("--lines=1000", matches)


def _read(start: str, matches: Sequence[str]) -> Iterator[Message]:
    options = ("--all", "--quiet", "--output=json", f"--output-fields={_FIELDS}", start)
    command = ["journalctl", *options, *matches]
    with tempfile.TemporaryFile(dir="/run") as errors:
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=errors) as reader:  # noqa: S603
            for line in reader.stdout or ():
                if not line.endswith(b"\n"):  # Stopping the service has also killed journalctl.
                    break
                yield {name: _to_text(value) for name, value in json.loads(line).items()}
        errors.seek(0)
        reason = os.fsdecode(errors.read(500))
        if not reason and reader.returncode < 0:
            reason = "journalctl was killed"
        if reader.returncode and reason:
            raise Failed(f"the journal cannot be read: {reason}")


def current_boot() -> str:
    """Return the journal's id of the present boot."""
    return Path("/proc/sys/kernel/random/boot_id").read_text().strip().replace("-", "")


def logged_at(message: Message) -> float:
    """Return a message's Unix time."""
    return int(message["__REALTIME_TIMESTAMP"]) / 1_000_000


def _to_text(value: object) -> str:
    """The journal has a list of numbers for bytes, and a list of values for a repeated field."""
    if isinstance(value, list) and all(isinstance(byte, int) for byte in value):
        return os.fsdecode(bytes(value))
    return value if isinstance(value, str) else ""
