"""The files in ``runner.d`` that hold the adopted lines, one each.

While cron runs a line, its command is *staged*: the job is paused, and its schedule starts so late
that resuming it does not run the line twice.
"""

from __future__ import annotations

import json
import re
import time
from pathlib import Path

from tocsin.files import write_private_file
from tocsin.standalone.adopt.crontabs import HostCrontab
from tocsin.standalone.runner.files import ConfigFiles

STAGED_START = "2100-01-01T00:00:00Z"

_STAGED_SETTINGS = """\
paused = true
description = "Cron still runs this line. To see why, run on its host: tocsin runner adopt"
"""


def file_path(files: ConfigFiles, command: str) -> Path:
    """Return the path of an adopted command's file."""
    return files.directory / f"cron-{command}.toml"


def write_command(path: Path, crontab: HostCrontab, table: str, starts_at: int | None) -> None:
    """Write a command whose job starts at a Unix time, or without one a staged command."""
    if starts_at is None:
        table += _STAGED_SETTINGS
    else:
        instant = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(starts_at))
        table = instant.join(table.rsplit(STAGED_START, 1))
    write_private_file(path, f"{_header(crontab)}\n\n{table}".encode())


def pause_command(files: ConfigFiles, command: str) -> None:
    """Declare an adopted command's job paused, unless its file already says whether it is."""
    if "paused" not in files.config.commands[command].job:
        path = file_path(files, command)
        text = re.sub(
            rb"(?m)^\[commands\..*\n", rb"\g<0>paused = true\n", path.read_bytes(), count=1
        )
        write_private_file(path, text)


def adopted_commands(files: ConfigFiles, crontab: HostCrontab) -> list[str]:
    """Return the commands that came from a crontab, and still have their files to themselves."""
    by_file: dict[str, list[str]] = {}
    for name in files.config.commands:
        by_file.setdefault(files.locate(name), []).append(name)
    return [
        name
        for name in files.config.commands
        if by_file.get(str(path := file_path(files, name))) == [name]
        and _header(crontab) in path.read_text("utf-8")
    ]


def staged_commands(files: ConfigFiles, crontab: HostCrontab) -> list[str]:
    """Return the commands from a crontab that have not taken over from cron."""
    return [
        name
        for name in adopted_commands(files, crontab)
        if files.config.commands[name].job.get("schedule", {}).get("starts_at") == STAGED_START
    ]


def _header(crontab: HostCrontab) -> str:
    return f"# From the crontab {json.dumps(crontab.name)}; 'adopt --undo' removes this file."
