"""The file from which an interpreter reads a job's script, for as long as the run lasts.

A run has a folder of its own, which only its user can enter. The script lies one level deeper, so
that what it writes to the parent of its own folder is noticed too::

    tocsin-1f0e…/script/NAME
    tocsin-1f0e…/script/.env     a link to that of the job's directory, for ``load_dotenv()``
    tocsin-1f0e…/line            where bash notes the line at which -e stops it
    tocsin-1f0e…/node_modules    a link to the packages of the job's directory
    tocsin-1f0e…/package.json    keeps Node.js from following that of a folder further up
"""

from __future__ import annotations

import os
import stat
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any, NamedTuple

from tocsin.standalone.runner.policy import NotStarted, ProcessSpec, Script
from tocsin.standalone.runner.run_folders import create_folder, list_places, open_own
from tocsin.standalone.runner.shell_script import LINE_SIZE, replace_first_line, start_shell

_INNER, _LINE, _MODULES, _PACKAGE = "script", "line", "node_modules", "package.json"
_DOTENV = ".env"


class ScriptFile(NamedTuple):
    """The names of a run's folder and of its script, which the journal keeps for a recovery."""

    folder: str
    name: str

    def write(self, spec: ProcessSpec, script: Script, state_directory: Path) -> ProcessSpec:
        """Write the script, and return the process that runs it.

        The interpreter is started with a path, so the file system need not allow executing it.
        """
        reasons = []
        for folder in list_places(state_directory, self.folder):
            try:
                _fill_folder(folder, spec, script)
            except OSError as error:
                reasons.append(f"{folder.parent}: {error.strerror}")
                self.remove(state_directory)
                continue
            if script.is_shell:
                return start_shell(spec, script, str(folder / _INNER))
            path = str(folder / _INNER / self.name)
            return spec._replace(argv=[*script.interpreter, path, *spec.argv])
        raise NotStarted(f"cannot write the script to {'; '.join(reasons)}")

    def remove(self, state_directory: Path) -> dict[str, Any]:
        """Remove the runner's own files, and return what the folder adds to the run's result.

        What the script has written there stays, because it may be the only copy.
        """
        found: dict[str, Any] = {}
        for folder in list_places(state_directory, self.folder):
            with suppress(OSError):
                found["failed_line"] = _empty_folder(folder, self.name)
                folder.rmdir()
            if os.path.lexists(folder):
                found["error"] = (
                    "the script wrote beside its own file, which is not in the job's directory; "
                    f"write to the working directory instead. The files are in {folder}"
                )
        return found


def _fill_folder(folder: Path, spec: ProcessSpec, script: Script) -> None:
    create_folder(folder)
    (folder / _INNER).mkdir(0o700)
    if script.is_shell:
        text = replace_first_line(script, spec.directory, str(folder / _LINE))
        # Its bytes exist in advance, so that bash can overwrite them on a full disk.
        files = {f"{_INNER}/{script.name}": text, _LINE: " " * LINE_SIZE}
    else:
        files = {f"{_INNER}/{script.name}": script.text, _PACKAGE: "{}"}
        (folder / _MODULES).symlink_to(Path(spec.directory, _MODULES))  # NODE_PATH misses `import`.
        (folder / _INNER / _DOTENV).symlink_to(Path(spec.directory, _DOTENV))
    for name, content in files.items():
        descriptor = os.open(folder / name, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o700)
        with os.fdopen(descriptor, "wb") as file:
            file.write(content.encode(errors="replace"))
    # The user may write here. A write that is denied could go unnoticed, and one that works cannot.
    if spec.account.groups is not None:
        for name in (*files, _INNER, "."):
            os.chown(folder / name, spec.account.uid, spec.account.gid)


def _empty_folder(folder: Path, name: str) -> int | None:
    """Remove the runner's files from a run's folder; return the line that bash has noted."""
    line = None
    with ExitStack() as descriptors:

        def keep_open(path: str | Path, flags: int, within: int | None = None) -> int:
            descriptors.callback(os.close, descriptor := open_own(path, flags, within))
            return descriptor

        outer = keep_open(folder, os.O_DIRECTORY)
        with suppress(OSError, ValueError):
            line = int(os.read(keep_open(_LINE, os.O_RDONLY, outer), LINE_SIZE))
        with suppress(OSError):
            inner = keep_open(_INNER, os.O_DIRECTORY, outer)
            with suppress(FileNotFoundError):
                os.unlink(name, dir_fd=inner)
            with suppress(FileNotFoundError):
                # A script that saves a value there replaces the link with the only copy of it.
                if stat.S_ISLNK(os.lstat(_DOTENV, dir_fd=inner).st_mode):
                    os.unlink(_DOTENV, dir_fd=inner)
            os.rmdir(_INNER, dir_fd=outer)
        for own in (_LINE, _MODULES, _PACKAGE):
            with suppress(OSError):
                os.unlink(own, dir_fd=outer)
    # Line 1 is the runner's own. Bash also gives it for a command in the text of a trap.
    return line if line and line > 1 else None
