"""The ``tocsin version`` command, which prints the versions of Tocsin and its runtime."""

import json
import platform
import sqlite3
from importlib.metadata import version as installed_version

from tocsin.cli.common.parameters import AsJson
from tocsin.domain.schedule.zone_rules import local_rules


def version(as_json: AsJson = False) -> None:
    """Show the versions of Tocsin and its runtime."""
    parts = {
        "tocsin": installed_version("tocsin"),
        "python": platform.python_version(),
        "sqlite": sqlite3.sqlite_version,
        "zone_rules": local_rules().version,
    }
    if as_json:
        print(json.dumps(parts))
    else:
        print(
            f"tocsin {parts['tocsin']} (Python {parts['python']}, SQLite {parts['sqlite']}, "
            f"time zones {parts['zone_rules'] or 'of an unknown version'})"
        )
