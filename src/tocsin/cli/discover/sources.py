"""Find and load crontabs and systemd timers."""

import os
import pwd
import re
import subprocess
from collections.abc import Iterator

from tocsin.cli.common.failure import CommandFailed, usage_error
from tocsin.cli.display.output import print_note
from tocsin.cli.files.text_input import read_input
from tocsin.cli.files.unit_files import read_timer_files
from tocsin.importers.discovery.crontab import Crontab, make_crontab
from tocsin.importers.discovery.timers import Timer
from tocsin.standalone.cron.crontabs import HostCrontab, find_crontabs
from tocsin.standalone.cron.refusals import find_warning

_PACKAGED_UNIT = re.compile(r"# (/usr)?/lib/systemd/")


def local_crontabs() -> Iterator[Crontab]:
    """Yield the crontabs that cron reads and this user may read; for root, those of all users."""
    found = [crontab for crontab in find_crontabs() if os.geteuid() == 0 or not crontab.user]
    # The program also knows where crontabs are on other systems, such as macOS.
    if not any(crontab.user for crontab in found) and (text := command_output("crontab", "-l")):
        user = pwd.getpwuid(os.geteuid()).pw_name
        yield Crontab(
            title=f"crontab of {user}", edit="crontab -e", text=text, has_user_column=False
        )
    yield from filter(None, map(_load_host_crontab, found))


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
    except OSError, subprocess.TimeoutExpired:
        return ""
    return done.stdout.decode(errors="replace") if done.returncode == 0 else ""


def _load_host_crontab(crontab: HostCrontab) -> Crontab | None:
    """Print what is wrong with a crontab, and return it unless it is unreadable or ignored."""
    try:
        text = read_input(str(crontab.path))
    except CommandFailed as failure:
        print_note(failure.message)
        return None
    if warning := find_warning(crontab, text):
        print_note(f"Warning: {crontab}: {warning}")
    if crontab.is_ignored:
        return None
    edit = f"crontab -u {crontab.user} -e" if crontab.user else crontab.name
    return Crontab(title=str(crontab), edit=edit, text=text, has_user_column=not crontab.user)
