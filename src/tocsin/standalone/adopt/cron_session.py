"""Read what PAM gives the commands of this host's cron."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import NamedTuple

ETC = Path("/etc")

_CRON_UNIT = "systemd/system/multi-user.target.wants/cron.service"
_DAY = 86_400_000
_ASSIGNMENT = re.compile(r"^[ \t]*(?:export )?(\w+)=([^#\n]*)", re.MULTILINE | re.ASCII)


class CronSession(NamedTuple):
    """What cron gets from PAM on a host."""

    environment: Mapping[str, str] = {}
    """The variables of ``/etc/environment`` and ``/etc/default/locale``."""
    expired_users: Collection[str] = ()
    """The users whose commands cron refuses to run."""


def read_cron_session(now: int) -> CronSession:
    """Return the variables that ``pam_env`` loads and, for root, the accounts that have expired."""
    text = f"{_read('environment')}\n{_read('default/locale')}"
    accounts = (line.split(":") for line in _read("shadow").splitlines())
    environment = {name: _unquote(value) for name, value in _ASSIGNMENT.findall(text)}
    # Cron sets its own PATH, unless it is started with -P, as on Ubuntu.
    if not re.search(r"(?m)^ExecStart=.* -P\b", _read(_CRON_UNIT)):
        environment.pop("PATH", None)
    return CronSession(
        environment=environment,
        expired_users={
            fields[0]
            for fields in accounts
            if len(fields) > 7 and fields[7].isdecimal() and int(fields[7]) <= now // _DAY
        },
    )


def find_pam_service() -> str:
    """Return the name under which this host's cron uses PAM, if it does."""
    return next((name for name in ("cron", "crond") if (ETC / "pam.d" / name).exists()), "")


def _unquote(value: str) -> str:
    return re.sub(r"""["']$""", "", value[1:]) if value.startswith(("'", '"')) else value


def _read(name: str) -> str:
    try:
        return (ETC / name).read_text(errors="replace")
    except OSError:
        return ""
