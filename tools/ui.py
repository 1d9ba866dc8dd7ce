"""Build the web UI.

    python tools/ui.py build      make src/tocsin/ui/static, unless it is up to date
    python tools/ui.py npm ARGS   run npm in ui/, with what it needs installed

It needs the Node.js that `engines` in ui/package.json names, or a newer one.
"""

import hashlib
import json
import re
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
UI = ROOT / "ui"
BUILT = ROOT / "src/tocsin/ui/static"
STAMP = BUILT / ".stamp"

PROGRESS_INTERVAL = 10.0
"""Seconds between the lines which say that a step is still running."""

_SOURCES = ("index.html", "package.json", "package-lock.json", "vite.config.ts", "tsconfig.json")

SCHEMA = "src/api/schema.ts"
"""The API's types, below ``UI``. The checks generate them, and only the type checker reads them."""


class Unable(Exception):
    """Something is missing; the message says what to do."""


def build() -> bool:
    """Build the pages; returns whether there was anything to do."""
    if is_built():
        return False
    command = _prepare_npm()
    with _showing_progress("Building the web UI"):
        _run([command, "run", "build"])
    STAMP.write_text(fingerprint())
    return True


def is_built() -> bool:
    """Whether the pages are there, made from the sources as they are now."""
    return STAMP.is_file() and STAMP.read_text() == fingerprint()


def fingerprint() -> str:
    """A hash of everything that the built pages are made from."""
    digest = hashlib.sha256()
    paths = [UI / name for name in _SOURCES]
    for folder in ("src", "public"):
        found = (UI / folder).rglob("*")
        paths += sorted(path for path in found if path.is_file() and path != UI / SCHEMA)
    for path in paths:
        digest.update(f"{path.relative_to(UI)}\0".encode() + path.read_bytes())
    return digest.hexdigest()


def npm(*arguments: str) -> None:
    """Run npm in ``ui/``, after installing what the lock file names; raises ``Unable``."""
    _run([_prepare_npm(), *arguments])


def _prepare_npm() -> str:
    """Like ``find_npm``, but first install the packages for this lock file and this Node.js."""
    command = find_npm()
    lock = hashlib.sha256((UI / "package-lock.json").read_bytes()).hexdigest()
    # npm silently leaves out the binaries that do not suit the Node.js which installs them.
    wanted = f"{lock} {_node_version()}"
    stamp = UI / "node_modules/.stamp"
    if not stamp.is_file() or stamp.read_text() != wanted:
        with _showing_progress("Downloading the web UI's packages, which can take minutes"):
            _run([command, "ci", "--no-audit", "--no-fund"])
        stamp.write_text(wanted)
    return command


def find_npm() -> str:
    """Return the path of npm; raises ``Unable`` unless its Node.js is new enough."""
    oldest = _numbers(json.loads((UI / "package.json").read_text())["engines"]["node"])
    version, command = _node_version(), shutil.which("npm")
    if command is None or _numbers(version) < oldest:
        found = f"the PATH has {version}" if version and command else "they are not on the PATH"
        raise Unable(f"it needs Node.js {oldest[0]} or newer with npm, but {found}")
    return command


def _numbers(version: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", version)]


def _node_version() -> str:
    """The version of the machine's Node.js, or an empty string if there is none that runs."""
    if (node := shutil.which("node")) is None:
        return ""
    said = subprocess.run([node, "--version"], capture_output=True, text=True, check=False)
    return said.stdout.strip().removeprefix("v")


@contextmanager
def _showing_progress(step: str) -> Iterator[None]:
    """Name a step, and say at intervals that it is still running."""
    began, ended = time.monotonic(), threading.Event()

    def repeat() -> None:
        while not ended.wait(PROGRESS_INTERVAL):
            print(f"  still working, {time.monotonic() - began:.0f} s", file=sys.stderr, flush=True)

    print(step, file=sys.stderr, flush=True)
    ticker = threading.Thread(target=repeat)
    ticker.start()
    try:
        yield
    finally:
        ended.set()
        ticker.join()


def _run(command: Sequence[str]) -> None:
    try:
        subprocess.run(command, cwd=UI, check=True)
    except (OSError, subprocess.CalledProcessError) as error:
        raise Unable(f"{' '.join(command[-3:])} failed: {error}") from error


def main(arguments: Sequence[str]) -> int:
    """Do what the command line asks for."""
    try:
        if arguments[:1] == ["build"]:
            print("built the web UI" if build() else "the web UI is up to date")
        elif arguments[:1] == ["npm"]:
            npm(*arguments[1:])
        else:
            print(__doc__, file=sys.stderr)
            return 2
    except Unable as error:
        print(f"The web UI was not built: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
