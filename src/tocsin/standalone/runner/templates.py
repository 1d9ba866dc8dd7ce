"""The files that ``tocsin runner setup`` installs, and their places."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path

PROGRAM = "/usr/local/bin/tocsin"
CONFIG = "/etc/tocsin/runner.toml"
KEY = "/etc/tocsin/runner.key"
ENVIRONMENT = "/etc/tocsin/runner.env"
CA_COPY = "/etc/tocsin/runner-ca.crt"
STATE_DIRECTORY = "/var/lib/tocsin-runner"
UNIT_NAME = "tocsin-runner.service"
UNIT = f"/etc/systemd/system/{UNIT_NAME}"

EXAMPLE = """\
# The commands that this host runs. Changes here and in runner.d/*.toml take
# effect within seconds. Check them with: tocsin runner --check
#
# [commands.backup]
# schedule = "0 2 * * *"
# script = "pg_dump app > /backup/app.sql"
# user = "postgres"
# timeout = "2h"
# overlap = "skip"
"""

_UNIT = """\
# Runs the commands of jobs on this host. 'tocsin runner setup' installs this unit.

[Unit]
Description=Tocsin runner
Wants=network-online.target
After=network-online.target remote-fs.target nss-user-lookup.target
StartLimitIntervalSec=0

[Service]
Type=exec
ExecStart={command}
EnvironmentFile=-{environment}
StateDirectory=tocsin-runner
StateDirectoryMode=0700
Restart=always
RestartSec=2

# Only the runner is stopped. Running commands and their supervisors continue, and report their
# results. Sandboxing options would apply to the commands too, so there are none.
KillMode=process
# A command that runs out of memory must not stop the others.
OOMPolicy=continue
TasksMax=infinity

[Install]
WantedBy=multi-user.target
"""


def format_unit(program: Sequence[str], *, allow_http: bool) -> str:
    """Return the systemd unit that starts the runner with a program."""
    words = [*program, "runner", "--key-file", KEY]
    if allow_http:
        words.append("--allow-http")
    return _UNIT.format(command=format_command(words), environment=ENVIRONMENT)


def format_command(words: Sequence[str]) -> str:
    """Return a value for ``ExecStart``."""
    return " ".join(map(_quote, words))


def unit_allows_http(unit: Path) -> bool:
    """Return whether an installed unit starts the runner with ``--allow-http``."""
    return unit.exists() and "--allow-http" in unit.read_text()


def _quote(word: str) -> str:
    escaped = re.sub(r'["\\]', r"\\\g<0>", word).replace("%", "%%")
    return f'"{escaped}"' if re.search(r"[\s']", word) else escaped
