"""How the commands that change a host fail."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Callable

from tocsin.standalone.runner.config import ConfigError
from tocsin.standalone.runner.server import Unavailable


class Failed(Exception):
    """A step failed. The message says what to do."""


def run_command(name: str, work: Callable[[], None], *, needs_root: bool = True) -> int:
    """Do a command's work; return 2 for an invalid option or file, 1 for other failures."""
    try:
        if sys.platform != "linux" or (needs_root and os.geteuid() != 0):
            raise ConfigError("this needs Linux and root; run it with sudo")
        os.umask(0o022)
        for number in (signal.SIGHUP, signal.SIGTERM):  # a lost SSH session also rolls back
            if signal.getsignal(number) == signal.SIG_DFL:
                signal.signal(number, signal.default_int_handler)
        work()
    except (ConfigError, Failed, Unavailable, OSError, KeyboardInterrupt) as error:
        sys.stdout.flush()
        print(f"tocsin {name}: {str(error) or 'interrupted'}", file=sys.stderr)
        return 2 if isinstance(error, ConfigError) else 1
    return 0


def run_program(*words: str, stdin: bytes = b"") -> str:
    """Return the output of one of the host's programs; raise ``Failed`` with its error message."""
    done = subprocess.run(  # noqa: S603
        words, input=stdin, capture_output=True, check=False, start_new_session=True
    )
    if done.returncode:
        reason = " ".join(done.stderr.decode(errors="replace").split()).rstrip(".")
        raise Failed(f"{' '.join(words)} failed: {reason or f'exit status {done.returncode}'}")
    return os.fsdecode(done.stdout)
