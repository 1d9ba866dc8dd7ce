"""What the host's cron logs, and the setting with which Debian's also logs results."""

from __future__ import annotations

import re
import time
from pathlib import Path

from tocsin.files import write_private_file
from tocsin.standalone.cron.crontabs import find_cron_command, is_cronie
from tocsin.standalone.runner.failure import run_program

DEFAULTS = Path("/etc/default/cron")
STARTS = 1
RESULTS = 15
"""Values of ``cron -L``. The second adds ends, failures and process ids."""

_MARK = b"\n# Log results, for 'tocsin watch host'. Its --undo removes this.\n"


def find_log_level() -> int | None:
    """Return the ``-L`` of the running cron, if one runs."""
    if (command := find_cron_command()) is None:
        return None
    return int([STARTS, *re.findall(r" -[A-Za-z]*L ?(\d+)", command)][-1])


def can_enable_results() -> bool:
    """Whether this is Debian's cron, and does not log results yet."""
    return DEFAULTS.exists() and not is_cronie() and find_log_level() != RESULTS


def set_result_logging(*, enabled: bool) -> bool:
    """Add or remove the setting, and restart cron; return whether that was needed."""
    before = DEFAULTS.read_bytes() if DEFAULTS.exists() else b""
    above, _, rest = before.partition(_MARK + b"EXTRA_OPTS=")
    text = above + rest.partition(b"\n")[2]
    if enabled:
        options = re.findall(rb"""(?m)^[ \t]*EXTRA_OPTS=["']?([^"'\n#]*)""", text)[-1:]
        text += _MARK + b'EXTRA_OPTS="%s"\n' % b" ".join([*options, b"-L 15"]).strip()
    elif text == before:
        return False
    write_private_file(DEFAULTS, text, keep_permissions=True)
    while not 5 <= time.time() % 60 <= 55:  # A restart around the full minute would lose its runs.
        time.sleep(1)
    run_program("systemctl", "try-restart", "cron.service")
    return True
