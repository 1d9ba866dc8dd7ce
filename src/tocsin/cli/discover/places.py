"""Locations of crontabs and timers."""

import os
import pwd
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path

from tocsin.cli.common.failure import CommandFailed
from tocsin.cli.discover.crontab import Table, has_users
from tocsin.cli.display.output import note
from tocsin.cli.files.text_input import read_input

SPOOLS = ("var/spool/cron/crontabs", "var/spool/cron/tabs", "var/spool/cron")
"""Where the crontabs of users are, on Debian, SUSE and Red Hat; only root can read them."""

LEFT_BY_PACKAGES = (".dpkg-", ".rpm", ".bak", ".swp", "~")
"""Endings of files in ``cron.d`` that no cron reads."""


def own_tables(root: Path = Path("/")) -> Iterator[Table]:
    """The crontabs of this machine that this user may read; of root those of all users."""
    spool = next((path for name in SPOOLS if (path := root / name).is_dir()), None)
    if os.geteuid() == 0 and spool is not None:
        for path in sorted(path for path in spool.iterdir() if path.is_file()):
            title = f"crontab of {path.name}"
            yield from _readable(path, title, f"crontab -u {path.name} -e", users=False)
    elif text := output_of("crontab", "-l"):
        user = pwd.getpwuid(os.geteuid()).pw_name
        yield Table(title=f"crontab of {user}", edit="crontab -e", text=text, users=False)
    folder = root / "etc" / "cron.d"
    system = sorted(folder.iterdir()) if folder.is_dir() else []
    for path in (root / "etc" / "crontab", *system):
        if path.is_file() and not path.name.startswith("."):
            if path.name.endswith("~") or any(end in path.name for end in LEFT_BY_PACKAGES):
                continue
            yield from _readable(path, str(path), str(path), users=True)


def given_table(path: str) -> Table:
    """A crontab that was named; ``-`` is standard input. Raises ``CommandFailed``."""
    return table_of(read_input(path), path)


def table_of(text: str, path: str) -> Table:
    """The text of a crontab with what its path says of it."""
    title = "standard input" if path == "-" else path
    absolute = Path(path).absolute()
    users = absolute.parent.name == "cron.d" or absolute == Path("/etc/crontab")
    return Table(title=title, edit=title, text=text, users=users or has_users(text, _is_user))


def output_of(*command: str) -> str:
    """What a program of the system says; empty where it is missing or fails."""
    environment = os.environ | {"LC_ALL": "C", "SYSTEMD_COLORS": "0", "SYSTEMD_PAGER": ""}
    try:
        done = subprocess.run(  # noqa: S603  # the commands are ours
            command, env=environment, capture_output=True, check=False, timeout=30
        )
    except (OSError, subprocess.TimeoutExpired):
        return ""
    return done.stdout.decode(errors="replace") if done.returncode == 0 else ""


def _readable(path: Path, title: str, edit: str, *, users: bool) -> Sequence[Table]:
    try:
        return [Table(title=title, edit=edit, text=read_input(str(path)), users=users)]
    except CommandFailed as failure:
        note(failure.message)
        return []


def _is_user(name: str) -> bool:
    """Whether a word is more likely a user of this machine than a command."""
    from shutil import which

    try:
        pwd.getpwnam(name)
    except (KeyError, UnicodeError):
        return False
    return which(name) is None
