"""The requests of a command that waits for work, which outlast a restart of the server.

Other requests fail at once, because somebody waits for the answer. But a script whose wait failed
would start the work a second time.
"""

import time
from collections.abc import Callable

from tocsin.cli.common.failure import CommandFailed, ExitCode
from tocsin.cli.display.output import print_note
from tocsin.cli.remote.errors import ApiError

MAX_OUTAGE_MINUTES = 10

_RETRY_SECONDS = 0.5
_UNAVAILABLE = frozenset({429, 502, 503, 504})


def outlast_outage[T](request: Callable[[], T], *, shown_by: str) -> T:
    """Return the result of a request that changes nothing, repeating it while the server is away.

    ``shown_by`` is the command that shows the work. The ``CommandFailed`` that is raised after
    ``MAX_OUTAGE_MINUTES`` names it.
    """
    deadline = None
    while True:
        try:
            return request()
        except CommandFailed as error:
            if not _is_outage(error):
                raise
            if deadline is None:
                deadline = time.monotonic() + MAX_OUTAGE_MINUTES * 60
                print_note(f"{error.message}; retrying for up to {MAX_OUTAGE_MINUTES} minutes")
            elif time.monotonic() >= deadline:
                raise CommandFailed(
                    f"stopped waiting after {MAX_OUTAGE_MINUTES} minutes: {error.message}",
                    exit_code=ExitCode.UNREACHABLE,
                    hint="The work goes on when the server is back, so do not start it again. "
                    f"`{shown_by}` shows its state.",
                ) from error
        time.sleep(_RETRY_SECONDS)


def _is_outage(error: CommandFailed) -> bool:
    if isinstance(error, ApiError):
        return error.status in _UNAVAILABLE
    return error.exit_code is ExitCode.UNREACHABLE
