"""Identify an imported file, so that ``apply`` can tell its next version from another file."""

import re
import socket
from contextlib import suppress
from pathlib import Path

from tocsin.cli.imports.runner_files import current_user
from tocsin.domain.resources.import_source import PIPE

_REMOTE = re.compile(r"^[ \t]*url *= *\S*?(?<![\w.-])([\w.-]+?)(?:\.git)?/?[ \t\r]*$", re.MULTILINE)


def identify_source(path: str, *, is_per_host: bool) -> str:
    """Return a text that is the same whenever a file is imported, also in another Git checkout.

    A pipe is identified by the working directory, or by the user if the format ``is_per_host``.
    """
    host = socket.gethostname().partition(".")[0]
    is_pipe = path == "-" or not Path(path).is_file()
    if is_pipe and is_per_host:
        return f"{current_user()}@{host}{PIPE}"
    file = Path.cwd() if is_pipe else Path(path).parent.resolve() / Path(path).name
    place = _find_in_repository(file) or (f"{host}:{file}" if is_per_host else str(file))
    return place.encode(errors="replace").decode() + (PIPE if is_pipe else "")


def _find_in_repository(file: Path) -> str | None:
    # With etckeeper, /etc is a repository, but its files still belong to the host.
    for folder in () if file.is_relative_to("/etc") else (file, *file.parents):
        with suppress(OSError):
            if remote := _REMOTE.search((folder / ".git/config").read_text(errors="replace")):
                return str(remote[1] / file.relative_to(folder))
    return None
