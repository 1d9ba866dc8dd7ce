"""A copy of the repository, in which the scripts of the workflows run without publishing."""

import os
import shlex
import shutil
import subprocess
import tomllib
from pathlib import Path

from tests.support.processes.installing import UV
from tests.support.processes.process import INSTALLER_ENVIRONMENT

ROOT = Path(__file__).parents[3]
VERSION = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"]
REPOSITORY = "https://git.example.com/Acme/Tocsin"
IMAGE = "ghcr.io/acme/tocsin"

_SMALL = (
    *("Dockerfile", "Makefile", "compose.yaml", "pyproject.toml", "uv.lock", "deploy", "tools"),
    "docs/usage/install.md",
)


class Checkout:
    """By default it has only the files that describe a release."""

    def __init__(self, folder: Path) -> None:
        self.root = folder / "checkout"
        self._programs, self._calls = folder / "programs", folder / "calls"
        self._programs.mkdir()
        self._calls.touch()
        ignored = shutil.ignore_patterns(".env", "__pycache__")
        for name in _SMALL:
            if (ROOT / name).is_dir():
                shutil.copytree(ROOT / name, self.root / name, symlinks=True, ignore=ignored)
            else:
                self.write(name, (ROOT / name).read_text())
        # These would reach a Docker engine or another host.
        self.replace("docker")
        self.replace("gh")

    def write(self, name: str, text: str = "") -> None:
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def read(self, name: str) -> str:
        return (self.root / name).read_text()

    def replace(self, program: str, script: str = "") -> None:
        """Put a stand-in on the ``PATH``, which records its arguments and then runs ``script``."""
        record = f'echo {program} "$@" >>{shlex.quote(str(self._calls))}'
        (self._programs / program).write_text(f"#!/bin/sh\n{record}\n{script}\n")
        (self._programs / program).chmod(0o755)

    @property
    def calls(self) -> list[str]:
        """The command lines that the stand-ins received."""
        return self._calls.read_text().splitlines()

    def run(self, *command: str, succeeds: bool = True, **variables: str) -> str:
        """Run a command as the workflow of the version's tag does, and return its output."""
        inherited = {
            name: value
            for name, value in INSTALLER_ENVIRONMENT.items()
            if not name.startswith(("MAKE", "MFLAGS", "COMPOSE_", "TOCSIN_", "ARGS"))
        }
        github = {
            "PATH": os.pathsep.join(
                [str(self._programs), os.environ["PATH"], str(Path(UV).parent)]
            ),
            "GITHUB_SERVER_URL": "https://git.example.com",
            "GITHUB_REPOSITORY": "Acme/Tocsin",
            "GITHUB_REF_NAME": f"v{VERSION}",
            "GITHUB_SHA": "0123abc",
            "GITHUB_ACTOR": "ada",
            "GH_TOKEN": "the-token",
        }
        ended = subprocess.run(
            command,
            cwd=self.root,
            env=inherited | github | variables,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )
        assert (ended.returncode == 0) == succeeds, ended.stdout[-8_000:]
        return ended.stdout
