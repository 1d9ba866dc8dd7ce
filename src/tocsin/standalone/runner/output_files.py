"""The files to which a command writes its job's outputs, one for each name.

They lie in a folder of the attempt's own, and do not exist until the command writes them, so that
an empty output differs from a forgotten one. The server applies the rules for their lines.
"""

from __future__ import annotations

import json
import os
import stat
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any, NamedTuple

from tocsin.standalone.runner.output import Masker
from tocsin.standalone.runner.policy import Assignment, NotStarted, ProcessSpec
from tocsin.standalone.runner.run_folders import create_folder, list_places, open_own

Outputs = dict[str, dict[str, str]]
"""By name, the ``text`` of each file that exists, or its ``problem``, or the ``secret`` in it."""


class OutputFiles(NamedTuple):
    """The name of the folder, which the journal keeps for a recovery."""

    folder: str

    def create(self, spec: ProcessSpec, run: Assignment, state_directory: Path) -> ProcessSpec:
        """Create the folder, and return the process with a variable for each file."""
        reasons = []
        for folder in list_places(state_directory, self.folder):
            try:
                create_folder(folder)
                if spec.account.groups is not None:
                    os.chown(folder, spec.account.uid, spec.account.gid)
            except OSError as error:
                reasons.append(f"{folder.parent}: {error.strerror}")
                self.remove(state_directory)
                continue
            paths = {variable: str(folder / name) for name, variable in run["outputs"].items()}
            return spec._replace(env={**spec.env, **paths})
        raise NotStarted(f"cannot create a folder for the outputs in {'; '.join(reasons)}")

    def read(self, spec: ProcessSpec, run: Assignment) -> Outputs:
        """Read the files that the process of ``create`` has written."""
        secrets = {**dict(zip(run["secret_names"], run["mask"])), **spec.secrets}
        found, left = {}, run["max_output_bytes"]
        for name, variable in run["outputs"].items():
            try:
                data = _read_file(Path(spec.env[variable]), spec.account.uid, left)
            except FileNotFoundError:
                continue
            except (OSError, ValueError) as error:
                reason = getattr(error, "strerror", None)
                found[name] = {"problem": f"cannot be read: {reason}" if reason else str(error)}
            else:
                found[name], left = _decode(data, secrets), left - len(data)
        return found

    def remove(self, state_directory: Path) -> None:
        """Remove the folder, and the files directly in it."""
        for folder in list_places(state_directory, self.folder):
            with suppress(OSError), ExitStack() as descriptors:
                descriptors.callback(os.close, within := open_own(folder, os.O_DIRECTORY))
                for name in os.listdir(within):  # noqa: PTH208
                    with suppress(OSError):
                        os.unlink(name, dir_fd=within)
                folder.rmdir()


def _read_file(path: Path, owner: int, limit: int) -> bytes:
    """Raise ``ValueError`` unless it is the user's own file, and has at most ``limit`` bytes."""
    with ExitStack() as descriptors:
        descriptors.callback(os.close, within := open_own(path.parent, os.O_DIRECTORY))
        _require_own_file(os.lstat(path.name, dir_fd=within), owner)
        file = descriptors.enter_context(os.fdopen(open_own(path.name, os.O_RDONLY, within), "rb"))
        _require_own_file(os.fstat(file.fileno()), owner)  # It may have been replaced since.
        if len(data := file.read(limit + 1)) > limit:
            raise ValueError("is too large, since all outputs together may have at most 1 MiB")
        return data


def _require_own_file(found: os.stat_result, owner: int) -> None:
    if not stat.S_ISREG(found.st_mode) or found.st_nlink > 1:
        raise ValueError("is a link, pipe or folder; write the value into the file itself")
    if found.st_uid != owner:
        raise ValueError("belongs to another user; redirect to it outside of sudo or a container")


def _decode(data: bytes, secrets: Mapping[str, str]) -> dict[str, str]:
    for name, value in secrets.items():
        if Masker([value]).feed(data, final=True) != data:
            return {"secret": name}
    try:
        text = data.decode()
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        return {"problem": f"is not UTF-8 in line {line:,}; convert it, as with iconv"}
    if (at := text.find("\0")) >= 0:  # The server's database cannot store it.
        line = text.count("\n", 0, at) + 1
        return {"problem": f"has a NUL byte in line {line:,}; give UTF-8 lines, without -print0"}
    return {"text": text}


def save_outputs(spool: Path, outputs: Outputs) -> None:
    """Keep outputs until the server has them. If the disk is full, they stay in memory only."""
    with suppress(OSError):
        descriptor = os.open(spool, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
        with os.fdopen(descriptor, "w") as file:
            json.dump(outputs, file)
            file.flush()
            os.fsync(descriptor)


def load_outputs(spool: Path) -> Any:
    """Return what ``save_outputs`` has kept; ``None`` if that is missing or incomplete."""
    with suppress(OSError, ValueError):
        return json.loads(spool.read_bytes())
    return None
