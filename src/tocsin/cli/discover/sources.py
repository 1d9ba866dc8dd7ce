"""Find and load crontabs and systemd timers."""

import os
import pwd
import re
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path

from tocsin.cli.common.failure import CommandFailed, usage_error
from tocsin.cli.display.output import print_note
from tocsin.cli.files.text_input import read_input
from tocsin.cli.files.unit_files import read_timer_files
from tocsin.importers.discovery.crontab import Crontab, make_crontab
from tocsin.importers.discovery.timers import Timer
from tocsin.standalone.cron.crontabs import SPOOLS

BACKUP_SUFFIXES = (".dpkg-", ".rpm", ".bak", ".swp", "~")
"""Suffixes of files in ``cron.d`` that cron ignores."""

_PACKAGED_UNIT = re.compile(r"# (/usr)?/lib/systemd/")


def local_crontabs(root: Path = Path("/")) -> Iterator[Crontab]:
    """Yield the crontabs that this user can read; for root, those of all users."""
    spool = next((path for name in SPOOLS if (path := root / name).is_dir()), None)
    if os.geteuid() == 0 and spool is not None:
        for path in sorted(path for path in spool.iterdir() if path.is_file()):
            title = f"crontab of {path.name}"
            yield from _load_if_readable(
                path, title, f"crontab -u {path.name} -e", has_user_column=False
            )
    elif text := command_output("crontab", "-l"):
        user = pwd.getpwuid(os.geteuid()).pw_name
        yield Crontab(
            title=f"crontab of {user}", edit="crontab -e", text=text, has_user_column=False
        )
    folder = root / "etc" / "cron.d"
    system = sorted(folder.iterdir()) if folder.is_dir() else []
    for path in (root / "etc" / "crontab", *system):
        if path.is_file() and not path.name.startswith("."):
            if path.name.endswith("~") or any(end in path.name for end in BACKUP_SUFFIXES):
                continue
            yield from _load_if_readable(path, str(path), str(path), has_user_column=True)


def load_crontab(path: str, *, user_column: bool | None) -> Crontab:
    """Load a crontab from a file or standard input; raise ``CommandFailed`` if unreadable."""
    return make_crontab(read_input(path), path, user_column=user_column)


def local_timers(*, everything: bool) -> Iterator[Timer]:
    """Yield the local systemd timers, skipping those from packages unless ``everything`` is set."""
    for manager in (("systemctl",), ("systemctl", "--user")):
        listed = command_output(
            *manager, "list-timers", "--all", "--plain", "--no-legend", "--no-pager"
        )
        for line in listed.splitlines():
            timer, service = (["", *line.split()])[-2:]
            text = command_output(*manager, "cat", "--no-pager", timer) if timer else ""
            if text and (everything or not _PACKAGED_UNIT.match(text)):
                yield Timer(
                    unit=service,
                    title=timer,
                    edit=f"{' '.join(manager)} edit {service}",
                    timer=text,
                    service=command_output(*manager, "cat", "--no-pager", service),
                )


def load_timer(path: str) -> Timer:
    """Load a systemd timer and its service, with their drop-ins.

    Raises ``CommandFailed`` if either file is missing or unreadable.
    """
    files = read_timer_files(path)
    unit = files.service_name
    if not files.service:
        where = "systemd's directories" if files.is_installed else "the same directory"
        raise usage_error(f"{path} starts {unit}, which is not in {where}")
    return Timer(
        unit=unit,
        title=path,
        edit=f"systemctl edit {unit}",
        timer=files.timer,
        service=files.service,
    )


def command_output(*command: str) -> str:
    """Return a program's output, or an empty string if it is missing or fails."""
    environment = os.environ | {"LC_ALL": "C", "SYSTEMD_COLORS": "0", "SYSTEMD_PAGER": ""}
    try:
        done = subprocess.run(  # noqa: S603  # the commands are ours
            command, env=environment, capture_output=True, check=False, timeout=30
        )
    except (OSError, subprocess.TimeoutExpired):
        return ""
    return done.stdout.decode(errors="replace") if done.returncode == 0 else ""


def _load_if_readable(
    path: Path, title: str, edit: str, *, has_user_column: bool
) -> Sequence[Crontab]:
    try:
        return [
            Crontab(
                title=title, edit=edit, text=read_input(str(path)), has_user_column=has_user_column
            )
        ]
    except CommandFailed as failure:
        print_note(failure.message)
        return []
