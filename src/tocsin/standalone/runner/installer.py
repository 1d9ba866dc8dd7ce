"""Installing the program and its files on a host, for the runner and the watcher."""

from __future__ import annotations

import os
import re
import socket
import sys
from contextlib import suppress
from pathlib import Path

from tocsin.files import write_private_file
from tocsin.standalone.runner.environment import update_variables
from tocsin.standalone.runner.service import restart_service
from tocsin.standalone.runner.templates import CA_COPY, ENVIRONMENT, PROGRAM


class Installer:
    """Writes the files of this host, or of an image below ``root``."""

    def __init__(self, root: Path, *, is_image: bool = False) -> None:
        self._root = root
        self._is_image = is_image
        self._replaced: dict[str, tuple[bytes | None, int]] = {}
        """The earlier content and the mode of each file that a failed upgrade restores."""

    def path(self, absolute: str) -> Path:
        """Return a file's place below the root."""
        return self._root / absolute.lstrip("/")

    def save_variables(self, variables: dict[str, str]) -> None:
        """Save proxy and certificate variables for the services."""
        # A file in a home directory or in /tmp may be gone when the service next starts.
        certificates = variables.get("SSL_CERT_FILE")
        if certificates and not certificates.startswith(("/etc/", "/usr/")):
            self.replace(CA_COPY, Path(certificates).read_bytes(), 0o644)
            variables = {**variables, "SSL_CERT_FILE": CA_COPY}
        if variables:
            text = update_variables(os.fsdecode(self._read(ENVIRONMENT) or b""), variables)
            self.replace(ENVIRONMENT, os.fsencode(text), 0o600)

    def install_program(self) -> list[str]:
        """Install the single file if that is what runs; return the command that starts it."""
        archive = getattr(globals()["__loader__"], "archive", None)
        if archive is None:
            return [sys.executable, "-P", "-m", "tocsin"]
        path = self.path(PROGRAM)
        # The tocsin package, with all other commands, may be installed there.
        taken = path.is_symlink() or (path.exists() and b"PK\3\4" not in path.read_bytes()[:4_096])
        program = f"{PROGRAM}.pyz" if taken else PROGRAM
        # The python3 that a service finds may be another one, and too old.
        python = "/usr/bin/env python3" if self._is_image else _lasting_python()
        content = Path(archive).read_bytes()
        content = f"#!{python}\n".encode() + content[content.index(b"PK\3\4") :]
        self.replace(program, content, 0o755)
        return [program]

    def roll_back(self, unit: str) -> None:
        """Restore what ``replace`` has changed, and restart a service."""
        if not self._replaced:
            return
        for absolute, (content, mode) in self._replaced.items():
            if content is None:
                self.path(absolute).unlink(missing_ok=True)
            else:
                self.write(absolute, content, mode, quiet=True)
        restart_service(unit)
        print(f"restored the previous {', '.join(self._replaced)}, and restarted the service")

    def _read(self, absolute: str) -> bytes | None:
        return self.path(absolute).read_bytes() if self.path(absolute).exists() else None

    def replace(self, absolute: str, content: bytes, mode: int) -> None:
        """Write a file if it differs, and keep its content for ``roll_back``."""
        if (before := self._read(absolute)) != content:
            self._replaced[absolute] = (before, mode)
            self.write(absolute, content, mode)

    def write(self, absolute: str, content: bytes, mode: int, *, quiet: bool = False) -> None:
        """Replace a file in one step, also across a power cut."""
        path = self.path(absolute)
        path.parent.mkdir(parents=True, exist_ok=True)
        write_private_file(path, content, mode=mode)
        if not quiet:
            print(f"wrote {path}")


def ask(question: str) -> bool:
    """Return whether the user agrees."""
    with suppress(EOFError):
        return input(f"{question} [y/N] ").strip().lower() in {"y", "yes"}
    return False


def printable(text: str) -> str:
    """Keep another user's crontab from controlling root's terminal."""
    return "".join(char if char.isprintable() else "?" for char in " ".join(text.split()))


def _lasting_python() -> str:
    """Return this interpreter, or the system's if this is only an environment made from it."""
    return str(getattr(sys, "_base_executable", sys.executable))


def default_name() -> str:
    """Return the host's name up to the first dot."""
    return re.sub(r"[^a-z0-9_-]", "-", socket.gethostname().lower().partition(".")[0])
