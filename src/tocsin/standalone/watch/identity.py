"""The name under which a host reports.

A machine that is started from an image has the original's settings. If it reported under the same
name, its runs would hide those that the original misses. The settings therefore record the host
name and machine id that they were made for.
"""

from __future__ import annotations

import hashlib
import json
import re
from pathlib import Path

from tocsin.domain.sources.names import SOURCE_PATTERN
from tocsin.files import write_private_file
from tocsin.standalone.runner.config import ConfigError
from tocsin.standalone.runner.installer import default_name
from tocsin.standalone.watch.settings import (
    RETIRED,
    SETTINGS,
    STATE,
    Settings,
    load_settings,
    load_state,
)

_INSTALL = "sudo /usr/local/bin/tocsin watch host"


def load_own_settings(*, may_save: bool) -> Settings:
    """Return the saved settings. A clone gets its own name, and forgets the original's runs."""
    if not is_clone(settings := load_settings()):
        return settings
    settings = identify(record_identity(settings)._replace(name=""))
    if may_save:
        if state := load_state():
            kept = {name: state[name] for name in ("keys", "level") if name in state}
            write_private_file(STATE, json.dumps(kept).encode())
        write_private_file(Path(SETTINGS), json.dumps(settings._asdict(), indent=2).encode())
    return settings


def identify(settings: Settings) -> Settings:
    """Return the settings with the name of this host's source."""
    name = settings.name or default_name()[:40]
    if not re.fullmatch(SOURCE_PATTERN, name):
        raise ConfigError(f"--name: {name!r} must have up to 40 of a-z, 0-9, _ and -")
    return settings._replace(name=name)


def record_identity(settings: Settings) -> Settings:
    """Return the settings as made for this machine."""
    return settings._replace(host=default_name(), machine=read_machine())


def is_clone(settings: Settings) -> bool:
    """Whether both the host name and the machine id have changed since the installation.

    After a retirement, a new host name is enough. Under the old name, a copy would end the
    retirement, and that source would alert as soon as the copy got a name of its own.
    """
    is_renamed = bool(settings.machine) and default_name() != settings.host
    return is_renamed and (read_machine() != settings.machine or RETIRED.exists())


def describe_doubt(settings: Settings) -> str:
    """Return a warning if only one of them has changed, as after a renaming or a careless copy."""
    if not (changes := _list_changes(settings)):
        return ""
    return (
        f"{changes[0]} since the watcher was installed on {settings.host}. If this host is a copy, "
        f"its runs hide those that the original misses: run '{_INSTALL} --name NEW' on it. "
        f"Otherwise run '{_INSTALL}'"
    )


def describe_shared_name(name: str) -> str:
    """Return the warning for an installation under a name that another host is using."""
    return (
        f"another host has just reported as the source {name}. If both use that name, the "
        "monitors of the jobs that only the other host has are paused, and their failures do not "
        "alert. Unless this host replaces it, run this command again with --name NEW."
    )


def read_machine() -> str:
    """Return a hash of the machine id, which systemd says not to show."""
    return hashlib.sha256(Path("/etc/machine-id").read_bytes()).hexdigest()[:32]


def _list_changes(settings: Settings) -> list[str]:
    if not settings.machine:
        return []
    changes = []
    if default_name() != settings.host:
        changes.append(f"the host name has become {default_name()}")
    if read_machine() != settings.machine:
        changes.append("the machine id has changed")
    return changes
