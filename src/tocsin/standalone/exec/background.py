"""A detached process that retries spooled reports after ``tocsin exec`` has exited.

Without it, a result that missed an outage of the server would wait for the next run, and the
monitor would alert meanwhile. It is a new program rather than a fork, so it shares no lock, pipe or
command line with the job.

There is at most one for each user, server, namespace and key. It ends with the systemd service or
container that started it, or at a reboot. The reports then wait for the next run.
"""
# pathlib is slow to import

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time

from tocsin.standalone.exec.reports import FIRST_BACKOFF, MAX_BACKOFF, flush_spool
from tocsin.standalone.exec.send import ReportClient
from tocsin.standalone.exec.spool import Spool

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

RETRY_FOR = 86_400_000
"""Milliseconds after the newest spooled report at which the process exits."""

_OPTION_VARIABLES = {
    "--server": "TOCSIN_SERVER",
    "--key": "TOCSIN_KEY",
    "--namespace": "TOCSIN_NAMESPACE",
}
_PATH_VARIABLES = ("XDG_STATE_HOME", "XDG_CONFIG_HOME", "SSL_CERT_FILE", "SSL_CERT_DIR")


def start_background_sender(options: Mapping[str, str]) -> None:
    """Start the process without waiting for it."""
    subprocess.Popen(  # noqa: S603  # this module
        [sys.executable, "-m", __name__],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        cwd="/",  # The job's file system may be unmounted next.
        env=_build_environment(options),
        start_new_session=True,
    )


def _build_environment(options: Mapping[str, str]) -> dict[str, str]:
    """Pass the options as variables, which other users cannot read, and make paths absolute."""
    paths = {name: value for name in _PATH_VARIABLES if (value := os.environ.get(name))}
    paths["PYTHONPATH"] = os.pathsep.join(sys.path)
    return {
        **os.environ,
        **{
            name: options[option]
            for option, name in _OPTION_VARIABLES.items()
            if options.get(option)
        },
        **{
            name: os.pathsep.join(map(os.path.abspath, value.split(os.pathsep)))
            for name, value in paths.items()
        },
    }


def send_until_delivered(server: ReportClient, spool: Spool) -> None:
    """Retry until no recent report is left, the key is rejected, or another process does it."""
    backoff = FIRST_BACKOFF
    # The spool is checked without the lock, so a process that finds it taken can rely on the owner.
    while spool.has_reports(max_age=RETRY_FOR):
        lock = spool.lock_sender()
        if lock is None:
            return
        with lock:
            time.sleep(backoff)
            if _flush_needs_new_key(server, spool):
                return
        backoff = min(2 * backoff, MAX_BACKOFF)


def _flush_needs_new_key(server: ReportClient, spool: Spool) -> bool:
    """Flush the spool; return whether only another key could deliver what is left."""
    refusals = [error.refusal for _, error in flush_spool(server, spool)[1]]
    kept = [refusal for refusal in refusals if refusal.verdict.keeps_report]
    return bool(kept) and all(refusal.is_key_rejected for refusal in kept)


def _main() -> None:
    signal.pthread_sigmask(signal.SIG_SETMASK, ())  # The wrapper blocks those that it forwards.
    server = ReportClient({})
    send_until_delivered(server, server.open_spool())


if __name__ == "__main__":
    _main()
