"""Read a timer and its service with all drop-ins, by the rules of ``systemd.unit(5)``."""

import os
import pwd
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from tocsin.cli.common.failure import usage_error
from tocsin.cli.files.text_input import read_input
from tocsin.importers.commands.unit_commands import (
    expand_specifiers,
    template_name,
    unit_specifiers,
)
from tocsin.importers.discovery.timers import service_name
from tocsin.importers.errors import Untranslatable

MAX_LINKS = 8

_SYSTEM_PATH = """
    etc/systemd/system.control run/systemd/system.control run/systemd/transient
    run/systemd/generator.early etc/systemd/system etc/systemd/system.attached run/systemd/system
    run/systemd/system.attached run/systemd/generator usr/local/lib/systemd/system
    usr/lib/systemd/system lib/systemd/system run/systemd/generator.late
"""
_USER_PATH = """
    {home}/.config/systemd/user.control {runtime}/user.control {runtime}/transient
    {runtime}/generator.early {home}/.config/systemd/user etc/xdg/systemd/user etc/systemd/user
    {runtime}/user run/systemd/user {runtime}/generator {home}/.local/share/systemd/user
    usr/local/share/systemd/user usr/share/systemd/user usr/local/lib/systemd/user
    usr/lib/systemd/user lib/systemd/user {runtime}/generator.late
"""
_IN_HOME = re.compile(r"(.*)/(?:\.config|\.local/share)/systemd/user")


@dataclass(frozen=True, kw_only=True, slots=True)
class TimerFiles:
    """A timer and its service, each as ``systemctl cat`` prints it."""

    timer: str
    service_name: str
    service: str
    """Empty if the service was not found."""
    is_installed: bool
    """Whether systemd's directories were searched, and not only the timer's own."""
    owner: str | None
    """The user in whose home directory the timer is."""


def read_timer_files(path: str, *, instance: str = "", user: str | None = None) -> TimerFiles:
    """Read a timer of this machine, or of a copy of another's directory tree.

    ``instance`` completes a template, and ``user`` has the overrides of a shared user unit.
    Raises ``CommandFailed`` if a unit is masked, or a file or directory is unreadable.
    """
    file = Path(os.path.normpath(Path(path).absolute()))
    name = file.name.replace("@.", f"@{instance}.")
    owner, home, uid = _find_account(file, user)
    try:
        file.lstat()
        installed = _find_search_path(file, home, uid)
        search = installed or _SearchPath(Path("/"), [file.parent])
        timer = search.read(name)
        unit = Path(service_name(timer, Path(name).stem)).name
        with suppress(Untranslatable):  # The conversion reports it.
            unit = expand_specifiers(unit, unit_specifiers(name))
        return TimerFiles(
            timer=timer,
            service_name=unit,
            service=search.read(unit),
            is_installed=installed is not None,
            owner=owner,
        )
    except OSError as error:
        raise usage_error(f"cannot read {error.filename}: {error.strerror}") from None


def _find_account(file: Path, user: str | None) -> tuple[str | None, str, int]:
    """Return the user whose home has a file, and the home and user id for its search path."""
    found = _IN_HOME.match(str(file))
    with suppress(KeyError, OSError):
        if not found:
            account = pwd.getpwnam(user) if user else pwd.getpwuid(os.geteuid())
            return None, account.pw_dir, account.pw_uid
        account = pwd.getpwuid(Path(found[1]).stat().st_uid)
        if Path(account.pw_dir).samefile(found[1]):
            return account.pw_name, found[1], account.pw_uid
    if not found:
        return None, f"/home/{user}", -1
    return Path(found[1]).name, re.sub(r"^.*(?=/home/[^/]+$|/root$)", "", found[1]), -1


def _find_search_path(file: Path, home: str, uid: int) -> _SearchPath | None:
    """Return the directories of the system or user manager that loads a file."""
    folder = str(
        file.parent.parent if file.parent.suffix in {".wants", ".requires"} else file.parent
    )
    places = {"home": home, "runtime": f"run/user/{uid}/systemd"}
    for table in (_SYSTEM_PATH, _USER_PATH):
        names = [name.format_map(places).lstrip("/") for name in table.split()]
        roots = [folder.removesuffix(name) for name in names if folder.endswith(f"/{name}")]
        root = Path(min(roots, default="/"))
        search = _SearchPath(root, [root / name for name in names])
        if roots or search.links_to(file):
            return search
    return None


@dataclass(frozen=True, slots=True)
class _SearchPath:
    root: Path
    folders: Sequence[Path]
    """In order of precedence."""

    def links_to(self, file: Path) -> bool:
        """Return whether a file elsewhere is installed, as by ``systemctl link``."""
        target = os.path.realpath(file)
        return any(os.path.realpath(folder / file.name) == target for folder in self.folders)

    def read(self, name: str) -> str:
        """Return a unit's file and drop-ins, or an empty text if there is no such unit."""
        own_name = self._resolve_alias(name)
        file = self._find(own_name)
        if file is None:
            return ""
        text = self._read_file(file)
        if not text:
            raise usage_error(f"{name} is masked by {file}", hint="Unmask it if it should run.")
        # The importer takes the unit's name from the first line.
        return f"# {file.with_name(name)}\n{text}\n" + "".join(
            f"# {drop_in}\n{self._read_file(drop_in)}\n"
            for drop_in in self._find_drop_ins(own_name)
        )

    def _find(self, name: str) -> Path | None:
        files = (folder / own for own in (name, template_name(name)) for folder in self.folders)
        return next((file for file in files if file.is_symlink() or file.exists()), None)

    def _follow(self, file: Path) -> Path:
        for _ in range(MAX_LINKS):
            if not file.is_symlink():
                break
            target = file.readlink()
            file = (
                self.root / target.relative_to("/")
                if target.is_absolute()
                else file.parent / target
            )
        return file

    def _read_file(self, file: Path) -> str:
        target = self._follow(file)
        return "" if target.match("dev/null") else read_input(str(target))

    def _resolve_alias(self, name: str) -> str:
        file = self._find(name)
        if file and (target := self._follow(file)).parent.resolve() in map(
            Path.resolve, self.folders
        ):
            return _with_instance(target.name, name)
        return name

    def _find_drop_ins(self, name: str) -> list[Path]:
        kind = name.rpartition(".")[2]
        links = {
            _with_instance(file.name, name)
            for folder in self.folders
            for file in _list_files(folder, kind)
            if file.is_symlink()
        }
        aliases = sorted(link for link in links if self._resolve_alias(link) == name)
        found: dict[str, Path] = {}
        for group in [*(list(_iter_drop_in_names(own)) for own in (name, *aliases)), [kind]]:
            for directory in (folder / f"{own}.d" for folder in self.folders for own in group):
                for file in _list_files(self._follow(directory), "conf"):
                    found.setdefault(file.name, file)
        return [found[file_name] for file_name in sorted(found)]


def _list_files(folder: Path, kind: str) -> list[Path]:
    """Unlike a glob, this fails for an unreadable directory, which may hold an override."""
    files = folder.iterdir() if folder.is_dir() else ()
    return [file for file in files if file.suffix == f".{kind}" and not file.name.startswith(".")]


def _with_instance(name: str, other: str) -> str:
    return name.replace("@.", f"@{unit_specifiers(other)['i']}.")


def _iter_drop_in_names(name: str) -> Iterator[str]:
    """Yield a unit's name, its template's, and those of its prefixes, such as ``db-.service``."""
    yield name
    prefix, _, instance = Path(name).stem.partition("@")
    if instance:
        yield from _iter_drop_in_names(template_name(name))
    if shorter := prefix.removesuffix("-").rpartition("-")[0]:
        yield from _iter_drop_in_names(f"{shorter}-{instance and '@'}{instance}{Path(name).suffix}")
