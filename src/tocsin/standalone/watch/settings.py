"""The watcher's files."""

from __future__ import annotations

import json
from collections.abc import Sequence
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any, NamedTuple

from tocsin.standalone.runner.config import ConfigError

SETTINGS = "/etc/tocsin/watch.json"
STATE_DIRECTORY = "/var/lib/tocsin-watch"
STATE = Path(STATE_DIRECTORY, "state.json")
RETIRED = Path(STATE_DIRECTORY, "retired")
"""Exists from ``--retire`` until the watcher starts again."""
UNIT_NAME = "tocsin-watch.service"
UNIT = f"/etc/systemd/system/{UNIT_NAME}"

UNIT_TEXT = """\
# Reports this host's cron jobs and timers. 'tocsin watch host' installs this unit.

[Unit]
Description=Tocsin watcher
Wants=network-online.target
After=network-online.target nss-user-lookup.target timers.target cron.service crond.service
After=cronie.service
StartLimitIntervalSec=0

[Service]
Type=exec
ExecStart={command}
StateDirectory=tocsin-watch
StateDirectoryMode=0700
NoNewPrivileges=yes
Restart=always
RestartSec=5

[Install]
WantedBy=multi-user.target
"""


class Settings(NamedTuple):
    """The options of the last installation."""

    name: str = ""
    servers: Sequence[str] = ()
    key: str = ""
    namespace: str = ""
    allow_http: bool = False
    include: Sequence[str] = ()
    exclude: Sequence[str] = ()
    strict_guards: bool = False
    output: bool = False
    host: str = ""
    machine: str = ""
    """The host name and machine id that they were made for. They are not options."""


def load_settings() -> Settings:
    """Return the saved settings, or else the defaults."""
    try:
        return Settings(**json.loads(Path(SETTINGS).read_bytes()))
    except FileNotFoundError:
        return Settings()
    except (TypeError, ValueError) as error:
        raise ConfigError(
            f"{SETTINGS} is invalid ({error}); delete it, and install again"
        ) from None


def load_state() -> dict[str, Any]:
    """Return what the watcher saved last. Without it, the watcher begins at the present."""
    try:
        return dict(json.loads(STATE.read_bytes()))
    except (OSError, ValueError):
        return {}


def matches(patterns: Sequence[str], *names: str) -> bool:
    """Whether ``--include`` or ``--exclude`` has an entry's key or place."""
    return any(fnmatchcase(name, pattern) for name in names for pattern in patterns)
