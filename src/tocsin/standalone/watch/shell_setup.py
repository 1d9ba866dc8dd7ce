"""Installing the scripts for ``SHELL``, and telling the user how to use them."""

from __future__ import annotations

import shutil
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from tocsin.standalone.cron.crontabs import HostCrontab, find_crontabs
from tocsin.standalone.cron.lines import CronLine, read_lines
from tocsin.standalone.cron.shells import (
    DEFAULT_SHELL,
    PLAIN_PATH,
    SCRIPTS,
    is_script,
    real_shell,
    script_for,
)
from tocsin.standalone.runner.installer import Installer, printable
from tocsin.standalone.watch.cron_results import can_use_script, find_shell, is_selinux_enforcing
from tocsin.standalone.watch.entries import Entry
from tocsin.standalone.watch.shell_script import OUTPUT_DIRECTORY, render

_CLEANUP = "/etc/tmpfiles.d/tocsin-output.conf"
_CLEANUP_TEXT = f"""\
# Deletes the output of failed cron jobs that a stopped watcher has not collected.
d {OUTPUT_DIRECTORY} 1733 root root 7d
"""

Crontabs = Mapping[HostCrontab, Sequence[CronLine]]


def install_scripts(installer: Installer, *, output: bool) -> None:
    """Write a script for the usual shells, and for each one that a crontab uses."""
    shells = set(_list_installed())
    if not is_selinux_enforcing():
        used = (find_shell(line) for lines in _read_crontabs().values() for line in lines)
        wanted = {DEFAULT_SHELL, "/bin/bash", *map(real_shell, used)}
        shells |= {shell for shell in wanted if _is_shell(shell)}
    for shell in sorted(shells):
        installer.replace(script_for(shell), render(shell, reports=True).encode(), 0o755)
    if output and shells:
        installer.replace(_CLEANUP, _CLEANUP_TEXT.encode(), 0o644)
        Path(OUTPUT_DIRECTORY).mkdir(exist_ok=True)
        Path(OUTPUT_DIRECTORY).chmod(0o1733)  # Users can add files, but not list or delete others'.
    else:
        _remove_output()


def disable_scripts(installer: Installer) -> None:
    """Make each script only start its shell. A crontab that names it still needs it."""
    for shell in (shells := _list_installed()):
        installer.write(script_for(shell), render(shell, reports=False).encode(), 0o755, quiet=True)
    _remove_output()
    if shells:
        print(f"kept the scripts in {SCRIPTS}, which now only start their shells")


def describe_use(watched: Iterable[Entry], *, logs_results: bool, output: bool) -> Iterator[str]:
    """Yield the lines that say how each crontab of these entries gets its script, if that helps."""
    if logs_results and not output:
        return
    commands = {(entry.user, entry.command) for entry in watched}
    crontabs = {
        crontab: lines
        for crontab, lines in _read_crontabs().items()
        if any((line.user, line.command) in commands and _lacks_script(line) for line in lines)
    }
    if not crontabs:
        return
    gain = "failures alert, with their output" if output else "failures alert"
    if logs_results:
        gain = "alerts include the output"
    yield f"\nWith this SHELL line, a crontab's {gain}:"
    for crontab, lines in crontabs.items():
        for place, shell in _find_places(lines).items():
            yield f"  {printable(str(crontab))}, {place}:"
            yield f"    SHELL={script_for(shell)}"
    yield ""


def _find_places(lines: Sequence[CronLine]) -> dict[str, str]:
    """Return where a crontab needs a ``SHELL`` line, and for which shell."""
    return {
        f"in place of SHELL={shell}" if "SHELL" in line.settings else "as its first line": shell
        for line in filter(_lacks_script, lines)
        for shell in [find_shell(line)]
    }


def _lacks_script(line: CronLine) -> bool:
    return not is_script(find_shell(line)) and can_use_script(find_shell(line))


def _is_shell(path: str) -> bool:
    """A user's own file gets no script, or that user would decide what root writes."""
    with suppress(OSError):
        if PLAIN_PATH.fullmatch(path) and not is_script(path) and Path(path).is_file():
            return not any(part.lstat().st_uid for part in (Path(path), *Path(path).parents))
    return False


def _read_crontabs() -> Crontabs:
    crontabs = {}
    for crontab in find_crontabs():
        with suppress(FileNotFoundError):
            if not crontab.is_ignored:
                crontabs[crontab] = list(read_lines(crontab.read(), crontab.user))
    return crontabs


def _list_installed() -> list[str]:
    paths = (str(path) for path in sorted(Path(SCRIPTS).rglob("[!.]*")) if path.is_file())
    return list(filter(PLAIN_PATH.fullmatch, map(real_shell, paths)))


def _remove_output() -> None:
    Path(_CLEANUP).unlink(missing_ok=True)
    shutil.rmtree(OUTPUT_DIRECTORY, ignore_errors=True)
