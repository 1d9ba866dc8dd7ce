"""The command line and environment for starting a child server process.

Each child is a new interpreter, so it inherits no threads, locks or memory. Settings are passed in
the environment, which keeps passwords out of ``ps`` output.
"""

import json
import os
import sys
from collections.abc import Mapping
from typing import Any

from tocsin.node.setting_sources import PARENT_DATABASE_FILE
from tocsin.store.database_url import UrlFromFile

_PREFIX = "TOCSIN_"


def child_command(settings: Mapping[str, Any]) -> tuple[list[str], dict[str, str]]:
    """Return the command line and environment that start a child with these settings.

    Settings that are ``None`` use their defaults. Inherited ``TOCSIN_`` variables are removed.
    """
    environment = {
        name: value for name, value in os.environ.items() if not name.upper().startswith(_PREFIX)
    }
    for name, value in settings.items():
        if value is not None:
            text = value if isinstance(value, str) else json.dumps(value)
            environment[_PREFIX + name.upper()] = text
    if isinstance(url := settings.get("database"), UrlFromFile):
        environment[PARENT_DATABASE_FILE] = url.path
    command = [sys.executable, "-m", "tocsin", "serve", "--node-name", str(settings["node_name"])]
    return command, environment
