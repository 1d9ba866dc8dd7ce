"""Mailing a command's output through the host's own mail program, as cron does."""

from __future__ import annotations

import os
import socket
import subprocess

from tocsin.standalone.runner.policy import ProcessSpec

SENDMAIL = "/usr/sbin/sendmail"
MAX_BYTES = 8 * 1_048_576
TIMEOUT = 60


class OutputMail:
    """The output of one run. Without a recipient or a mail program, nothing is kept."""

    def __init__(self, spec: ProcessSpec, job: str) -> None:
        self._spec, self._job = spec, job
        self._limit = MAX_BYTES if spec.mail_to and os.access(SENDMAIL, os.X_OK) else 0
        self._body = bytearray()

    def append(self, data: bytes) -> None:
        """Add output."""
        self._body += data[: self._limit - len(self._body)]

    def send(self) -> str:
        """Send any output as the command's user; return why that failed."""
        if not self._body:
            return ""
        spec, account = self._spec, self._spec.account
        headers = {
            "From": spec.env.get("MAILFROM") or account.name,
            "To": spec.mail_to or "",
            "Subject": f"Cron <{account.name}@{socket.gethostname()}> {self._job}",
            "MIME-Version": "1.0",
            "Content-Type": spec.env.get("CONTENT_TYPE") or "text/plain; charset=UTF-8",
        }
        head = "".join(f"{name}: {' '.join(text.split())}\n" for name, text in headers.items())
        note = b"\n[The rest is left out.]\n" if len(self._body) == self._limit else b""
        try:
            subprocess.run(  # noqa: S603
                [SENDMAIL, "-i", "-t"],
                input=f"{head}\n".encode() + self._body + note,
                env={name: spec.env[name] for name in ("HOME", "LOGNAME", "PATH")},
                user=account.uid,
                group=account.gid,
                extra_groups=account.groups,
                timeout=TIMEOUT,
                check=True,
            )
        except (OSError, subprocess.SubprocessError) as error:
            return f"\ntocsin: the output was not mailed: {error}\n"
        return ""
