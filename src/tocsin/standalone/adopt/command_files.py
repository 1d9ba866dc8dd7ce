"""The files in ``runner.d`` that hold the adopted lines, one each.

While cron runs a line, its command is *staged*: the job is paused, and its schedule starts so late
that resuming it does not run the line twice.
"""

from __future__ import annotations

import json
import re
import time
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from tocsin.files import write_private_file
from tocsin.standalone.cron.crontabs import HostCrontab
from tocsin.standalone.runner.files import ConfigFiles

STAGED_START = "2100-01-01T00:00:00Z"

_STAGED_SETTINGS = """\
paused = true
description = "Cron still runs this line. To see why, run on its host: tocsin runner adopt"
"""
_HEADER = "# 'tocsin runner adopt --undo' removes this file. It replaces this crontab's line:\n# "


class Origin(NamedTuple):
    """The line that an adopted command stands for."""

    crontab: HostCrontab
    line: str
    staged: bool
    siblings: Sequence[str] = ()
    """The similar lines that existed beside it, and so are other work."""


def file_path(files: ConfigFiles, command: str) -> Path:
    """Return the path of an adopted command's file."""
    return files.directory / f"cron-{command}.toml"


def write_command(path: Path, origin: Origin, table: str, starts_at: int | None) -> None:
    """Write a command whose job starts at a Unix time, or without one a staged command."""
    if starts_at is None:
        table += _STAGED_SETTINGS
    else:
        instant = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(starts_at))
        table = instant.join(table.rsplit(STAGED_START, 1))
    header = json.dumps([origin.crontab.name, origin.line, *origin.siblings])
    write_private_file(path, f"{_HEADER}{header}\n\n{table}".encode())


def pause_command(files: ConfigFiles, command: str) -> None:
    """Declare an adopted command's job paused, unless its file already says whether it is."""
    if "paused" not in files.config.commands[command].job:
        path = file_path(files, command)
        text = re.sub(
            rb"(?m)^\[commands\..*\n", rb"\g<0>paused = true\n", path.read_bytes(), count=1
        )
        write_private_file(path, text)


def read_origins(files: ConfigFiles) -> dict[str, Origin]:
    """Return the origin of each adopted command that still has a valid file to itself."""
    origins, counts = {}, Counter(map(files.locate, files.config.commands))
    for name, command in files.config.commands.items():
        if counts[files.locate(name)] > 1:
            continue
        path = str(file_path(files, name))
        if files.locate(name) == path and path not in files.errors:
            with suppress(ValueError, TypeError):
                header = Path(path).read_text("utf-8").partition(_HEADER)[2].partition("\n")[0]
                crontab, line, *siblings = json.loads(header)
                staged = command.job.get("schedule", {}).get("starts_at") == STAGED_START
                origins[name] = Origin(HostCrontab(crontab), line, staged, siblings)
    return origins


def staged_commands(origins: Mapping[str, Origin], crontab: HostCrontab) -> list[str]:
    """Return the commands from a crontab that have not taken over from cron."""
    return [name for name, origin in origins.items() if origin.staged and origin.crontab == crontab]
