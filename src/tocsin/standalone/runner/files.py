"""The runner's file and those in ``runner.d``, each of which is accepted or rejected on its own."""

from __future__ import annotations

import json
import os
import stat
import time
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from tocsin.files import write_private_file
from tocsin.standalone.runner.config import MAX_COMMANDS, Config, ConfigError, parse_valid_commands

COPY_NAME = "accepted.json"
"""The file in the state directory with the last accepted text of each file."""


class _File(NamedTuple):
    text: str
    config: Config
    mistakes: dict[str, str]
    """Why commands were rejected, by name."""
    kept: dict[str, str]
    """For each rejected command still in force, the earlier text that has it; oldest first."""

    def dump(self) -> str:
        """Return the texts from which ``_load_file`` rebuilds this. TOML cannot contain a NUL."""
        return "\0".join([*dict.fromkeys(self.kept.values()), self.text])


class ConfigFiles:
    """The commands of all files. A rejected file or command keeps its last accepted version."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.directory = path.with_suffix(".d")
        self.handover_mark = path.with_suffix(".handover")
        """Exists during the seconds in which ``adopt`` changes both a crontab and these files."""
        self.config = Config((), {})
        self.errors: dict[str, str] = {}
        """Why files or their commands were rejected, by path."""
        self._accepted: dict[str, _File] = {}
        self._version: object = None
        self._copy: tuple[Path, int] | None = None

    def is_accepted(self, path: Path) -> bool:
        """Return whether some version of a file is in force."""
        return str(path) in self._accepted

    def locate(self, command: str) -> str:
        """Return the path of the file that defines a command."""
        found = (path for path, file in self._accepted.items() if command in file.config.commands)
        return next(found, str(self.path))

    def ignored(self) -> list[str]:
        """List the files in ``runner.d`` that are not read, such as an editor's backups."""
        with suppress(OSError):
            return sorted(str(path) for path in self.directory.iterdir() if not _is_read(path.name))
        return []

    def restore(self, state_directory: Path) -> None:
        """Start from the texts that were accepted before the runner restarted."""
        with suppress(OSError, ValueError, ConfigError, AttributeError):
            texts = json.loads(_read_text(str(state_directory / COPY_NAME)))
            self._accepted = {path: _load_file(text) for path, text in texts.items()}

    def keep_copy(self, state_directory: Path) -> None:
        """Save the accepted texts for ``restore``, now and whenever this process accepts others."""
        self._copy = (state_directory / COPY_NAME, os.getpid())
        self._save_copy()

    def reload(self) -> bool:
        """Read the files if any has changed; return whether that was so."""
        errors, directory = {}, str(self.directory)
        try:
            _require_private(self.directory.stat())
            names = sorted(filter(_is_read, os.listdir(directory)))  # noqa: PTH208  # before each run
            paths = [f"{directory}/{name}" for name in names]
        except (FileNotFoundError, NotADirectoryError):
            paths = []
        except (OSError, ConfigError) as error:
            errors[directory], paths = _describe(error), []
        with suppress(OSError):
            if time.time() - self.handover_mark.stat().st_mtime > 60:
                errors[str(self.handover_mark)] = (
                    "'tocsin runner adopt' was cut off, so a crontab line may run twice or not at "
                    "all; run that command again"
                )
        paths.insert(0, str(self.path))
        version = [*errors.values(), *((path, _find_version(path)) for path in paths)]
        if version == self._version:
            return False
        self._version = version
        previous = {
            path: file
            for path, file in self._accepted.items()
            if path in paths or (directory in errors and path.startswith(f"{directory}/"))
        }
        files = dict(previous)
        for path in paths:
            try:
                files[path] = self._read(path, previous.get(path))
                if mistakes := files[path].mistakes:
                    errors[path] = "; ".join(mistakes.values())
            except (OSError, ValueError, ConfigError) as error:
                if isinstance(error, FileNotFoundError) and path == paths[0]:
                    files.pop(path, None)
                else:
                    errors[path] = _describe(error)
        while conflict := _find_conflict(files, previous):
            path, errors[path] = conflict
            del files[path]
            if path in previous:
                files[path] = previous[path]
        self._accept(files, errors)
        return True

    def _read(self, path: str, previous: _File | None) -> _File:
        text = _read_text(path)
        if previous and previous.text == text:
            return previous
        file = _parse_file(text, previous)
        if file.config.servers and path != str(self.path):
            raise ConfigError(f"servers: belongs in {self.path}")
        return file

    def _accept(self, files: dict[str, _File], errors: dict[str, str]) -> None:
        changed, self._accepted, self.errors = files != self._accepted, files, errors
        configs = [file.config for file in files.values()]
        self.config = Config(
            tuple(server for config in configs for server in config.servers),
            {name: command for config in configs for name, command in config.commands.items()},
            tuple(name for config in configs for name in config.secret_env),
        )
        if changed:
            self._save_copy()

    def _save_copy(self) -> None:
        if self._copy is None or self._copy[1] != os.getpid():  # supervisors also reload
            return
        path = self._copy[0]
        copy = json.dumps({name: kept.dump() for name, kept in self._accepted.items()})
        try:
            write_private_file(path, copy.encode())
        except OSError:
            with suppress(OSError):  # an older copy could bring back a removed command
                path.unlink()


def _parse_file(text: str, previous: _File | None) -> _File:
    config, mistakes = parse_valid_commands(text)
    if previous is None:
        return _File(text, config, mistakes, {})
    old = previous.config
    names = [name for name in (*previous.kept, *old.commands) if name in mistakes]
    if names:  # Their output stays masked as it was.
        config = config._replace(
            commands={**config.commands, **{name: old.commands[name] for name in names}},
            secret_env=tuple(dict.fromkeys(config.secret_env + old.secret_env)),
        )
    kept = {name: previous.kept.get(name, previous.text) for name in names}
    return _File(text, config, mistakes, kept)


def _load_file(dumped: str) -> _File:
    first, *later = dumped.split("\0")
    file = _parse_file(first, None)
    for text in later:
        file = _parse_file(text, file)
    return file


def _is_read(name: str) -> bool:
    return name.endswith(".toml") and not name.startswith((".", "#"))


def _find_version(path: str) -> object:
    try:
        info = os.stat(path)  # noqa: PTH116  # before each run
    except OSError:
        return None
    return info.st_ino, info.st_size, info.st_mtime_ns, info.st_ctime_ns


def _read_text(path: str) -> str:
    def open_at_once(name: str, flags: int) -> int:
        return os.open(name, flags | os.O_NONBLOCK)  # a named pipe would block

    with open(path, encoding="utf-8-sig", opener=open_at_once) as file:
        info = os.fstat(file.fileno())
        if not stat.S_ISREG(info.st_mode):
            raise ConfigError("not a regular file")
        _require_private(info)
        return file.read()


def _require_private(info: os.stat_result) -> None:
    # The group of an ordinary user is usually that user alone.
    others = stat.S_IWOTH | (stat.S_IWGRP if os.geteuid() == 0 else 0)
    if info.st_mode & others or info.st_uid not in {0, os.geteuid()}:
        raise ConfigError(
            "another user can change it, and so run commands as this one; "
            "make this user or root its owner, and run chmod go-w on it"
        )


def _describe(error: Exception) -> str:
    return getattr(error, "strerror", None) or str(error)


def _find_conflict(files: dict[str, _File], previous: dict[str, _File]) -> tuple[str, str] | None:
    """Return a changed file that does not fit with the others, and the reason."""
    owners: dict[str, str] = {}
    for path in sorted(files, key=lambda path: files[path] is not previous.get(path)):
        for name in files[path].config.commands:
            if name in owners and files[path] is not previous.get(path):
                return path, f"commands.{name}: {owners[name]} has a command of that name too"
            owners[name] = path
        if len(owners) > MAX_COMMANDS and files[path] is not previous.get(path):
            return path, (
                f"commands: with this file there are {len(owners):,}, and a runner can have "
                f"{MAX_COMMANDS:,}; move some to a second runner"
            )
    return None
