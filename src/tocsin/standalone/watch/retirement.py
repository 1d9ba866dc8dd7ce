"""``--retire``: tell the server that this host is going for good."""

from __future__ import annotations

from pathlib import Path

from tocsin.standalone.runner.failure import Failed, run_program
from tocsin.standalone.runner.server import Refused, Unavailable
from tocsin.standalone.watch.server import SourceClient
from tocsin.standalone.watch.settings import RETIRED, UNIT, UNIT_NAME, Settings


def retire(settings: Settings) -> None:
    """Stop the watcher and retire its source. The service stays enabled, in case the host returns.

    Raises ``Failed`` if the server was not told, and the watcher then keeps running.
    """
    if not Path(UNIT).exists():
        raise Failed("the watcher is not installed on this host, so there is nothing to retire")
    # Its next inventory would end the retirement.
    run_program("systemctl", "stop", UNIT_NAME)
    try:
        SourceClient(settings).put(retired=True)
    except (Refused, Unavailable) as error:
        run_program("systemctl", "start", "--no-block", UNIT_NAME)
        raise Failed(
            f"the source was not retired: {error}. Try again, or run 'tocsin sources delete "
            f"{settings.name}' after the host has stopped"
        ) from None
    RETIRED.parent.mkdir(0o700, exist_ok=True)
    RETIRED.touch()
    print(f"The source {settings.name} is retired: its monitors are paused, and nothing alerts.")
    print(f"To watch it again: sudo systemctl start {UNIT_NAME}")
