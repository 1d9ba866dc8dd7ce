"""What can be checked from Linux about the other platforms."""

import posixpath
import re
import subprocess
import sys
import tomllib
from collections import defaultdict
from pathlib import Path
from typing import Any

import pytest
from packaging import tags
from packaging.markers import Marker
from packaging.utils import parse_wheel_filename

from tests.support.processes.installing import UV

ROOT = Path(__file__).parents[3]


@pytest.mark.needs("git")
@pytest.mark.smoke
def test_no_two_files_or_modules_differ_only_in_case() -> None:
    """macOS ignores case, and an import does not name the extension."""
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    spellings = defaultdict(set)
    for file in subprocess.check_output(command, cwd=ROOT, text=True).split("\0"):
        name = re.sub(r"\.(m?[jt]sx?|json|py)$", "", file)
        while name:
            spellings[name.casefold()].add(name)
            name = posixpath.dirname(name)
    assert [names for names in spellings.values() if len(names) > 1] == []


PLATFORMS = {
    ("linux", "x86_64"): [f"manylinux_2_{minor}_x86_64" for minor in range(5, 29)],
    ("linux", "aarch64"): [f"manylinux_2_{minor}_aarch64" for minor in range(17, 29)],
    ("darwin", "arm64"): [*tags.mac_platforms((13, 0), "arm64")],
    ("darwin", "x86_64"): [*tags.mac_platforms((13, 0), "x86_64")],
}
"""The wheels that the oldest systems in `docs/usage/install.md` accept."""


@pytest.fixture(scope="module")
def locked() -> list[dict[str, Any]]:
    """The packages that a user can get, each with its marker and wheels."""
    command = [UV, "export", "--frozen", "--format", "pylock.toml", "--all-extras"]
    command += ["--no-default-groups", "--no-emit-project"]
    return tomllib.loads(subprocess.check_output(command, cwd=ROOT, text=True))["packages"]


@pytest.mark.parametrize("minor", [14, 15])
@pytest.mark.parametrize(("system", "machine"), PLATFORMS)
@pytest.mark.smoke
def test_the_locked_packages_need_no_compiler(locked, system, machine, minor) -> None:
    platforms = PLATFORMS[system, machine]
    if (system, minor) == ("linux", 15):  # The manual names this exception, which orjson causes.
        platforms = [*platforms, f"manylinux_2_39_{machine}"]
    usable = {
        *tags.cpython_tags((3, minor), [f"cp3{minor}"], platforms),
        *tags.compatible_tags((3, minor), platforms=platforms),
    }
    environment = {
        "sys_platform": system,
        "platform_machine": machine,
        "python_full_version": f"3.{minor}.0",
    }
    without_wheel = [
        f"{package['name']} {package['version']}"
        for package in locked
        if "marker" not in package or Marker(package["marker"]).evaluate(environment)
        if all(
            usable.isdisjoint(parse_wheel_filename(posixpath.basename(wheel["url"]))[3])
            for wheel in package.get("wheels", ())
        )
    ]
    assert without_wheel == []


# The imported libraries would look for extensions that only Windows has.
WINDOWS = """
import asyncio, ctypes, multiprocessing.connection, os, signal, sys, urllib.request, uuid
import typer, tzlocal
sys.platform = "win32"
sys.modules.update(dict.fromkeys(("fcntl", "grp", "pwd", "resource", "termios", "uvloop")))
del os.fork, os.geteuid, os.getuid, os.sysconf, signal.SIGHUP, signal.SIGKILL
"""
PACKAGE = "from tocsin.__main__ import main; main()"
SINGLE_FILE = "from tocsin.standalone.main import main; main('1')"


def run_on_windows(folder: Path, program: str, line: str = "") -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-c", WINDOWS + program, *line.split()]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)


@pytest.mark.parametrize(
    ("program", "line"),
    [
        pytest.param(PACKAGE, "serve --port 0", marks=pytest.mark.slow),
        (PACKAGE, "exec --monitor a -- touch ran"),
        (PACKAGE, "runner"),
        (SINGLE_FILE, "exec --monitor a -- touch ran"),
    ],
)
def test_windows_gets_one_line_that_names_wsl(tmp_path, program, line) -> None:
    ended = run_on_windows(tmp_path, program, line)
    [message] = ended.stderr.splitlines()
    assert "WSL" in message
    assert (ended.returncode, [*tmp_path.iterdir()]) == (1, [])


def test_the_client_loads_on_windows(tmp_path) -> None:
    ended = run_on_windows(tmp_path, f"from tocsin import Client; {PACKAGE}", "version")
    assert ended.returncode == 0, ended.stderr


def test_embedding_a_node_on_windows_names_wsl(monkeypatch) -> None:
    monkeypatch.setattr(sys, "platform", "win32")
    with pytest.raises(ImportError, match="WSL"):
        from tocsin import Node  # noqa: F401
