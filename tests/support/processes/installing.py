"""Running installers, with the machine's settings for its package index."""

import re
import shutil
import subprocess
from pathlib import Path

from tests.support.processes.process import INSTALLER_ENVIRONMENT
from tests.support.suite.needs import TOOLS

UV = shutil.which("uv") or str(TOOLS / "bin/uv")

INSTALLER = r"(?:pip3? install|pipx (?:install|run)|uvx|uv tool \w+|(?:uv|poetry|pdm) add|--with)"
BY_NAME = re.compile(
    rf"""
    (?: {INSTALLER.replace(" ", "[ ]")} (?:[ ]+[^\s`#&|;]+)*? [ ]+["']?   # an installer's argument,
      | (?<![\w/.-]) (?=tocsin(?:[-_]client)?\[)                          # or a name with extras
    )
    tocsin(?:[-_]client)?
    (?! [\w/-] | \.\w | (?:\[[^\]]*\])? [ ]*@[ ]*[\w+]+: )                # but no file, no URL
    """,
    re.VERBOSE,
)


def run(*command: str | Path, cwd: Path, env: dict[str, str] = INSTALLER_ENVIRONMENT) -> str:
    ended = subprocess.run(command, cwd=cwd, env=env, capture_output=True, text=True, check=False)
    assert ended.returncode == 0, ended.stdout[-8_000:] + ended.stderr[-4_000:]
    return ended.stdout
