"""Reading the messages of cron, anacron and systemd from the journal."""

from __future__ import annotations

import json
import os
import subprocess
import tempfile
from collections.abc import Iterator, Mapping

from tocsin.standalone.runner.failure import Failed

Message = Mapping[str, str]

DROPPED = "a596d6fe7bfa4994828e72309e95d61e"
"""The id of the notice that a service has exceeded the journal's rate limit."""

_MATCHES = (
    *(f"SYSLOG_IDENTIFIER={name}" for name in ("CRON", "/USR/SBIN/CRON", "CROND", "anacron")),
    *("+", "_PID=1", "_UID=0"),
    *("+", f"MESSAGE_ID={DROPPED}", "_TRANSPORT=driver"),
)
_FIELDS = (
    "MESSAGE,MESSAGE_ID,SYSLOG_IDENTIFIER,_PID,_UID,_TRANSPORT,UNIT,INVOCATION_ID,JOB_TYPE,"
    "JOB_RESULT,UNIT_RESULT,EXIT_CODE,EXIT_STATUS"
)


def read_messages(cursor: str, since: float) -> Iterator[Message]:
    """Yield messages up to the present, from that at a cursor or else from a Unix time."""
    start = f"--cursor={cursor}" if cursor else f"--since=@{since:.6f}"
    options = ("--all", "--quiet", "--output=json", f"--output-fields={_FIELDS}", start)
    command = ["journalctl", *options, *_MATCHES]
    with tempfile.TemporaryFile(dir="/run") as errors:
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=errors) as reader:  # noqa: S603
            for line in reader.stdout or ():
                yield {name: _to_text(value) for name, value in json.loads(line).items()}
        errors.seek(0)
        if reader.returncode and (reason := os.fsdecode(errors.read(500))):
            raise Failed(f"the journal cannot be read: {reason}")


def logged_at(message: Message) -> float:
    """Return a message's Unix time."""
    return int(message["__REALTIME_TIMESTAMP"]) / 1_000_000


def _to_text(value: object) -> str:
    """The journal has a list of numbers for bytes, and a list of values for a repeated field."""
    if isinstance(value, list) and all(isinstance(byte, int) for byte in value):
        return os.fsdecode(bytes(value))
    return value if isinstance(value, str) else ""
