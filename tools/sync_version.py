"""Copies the version from pyproject.toml into the files that cannot derive it."""

import re
import sys
import tomllib
from collections.abc import Sequence
from pathlib import Path

from generated_page import write_or_check

ROOT = Path(__file__).parents[1]

# Each file, with a pattern for the text before its copies of the version.
COPIES = {
    "Dockerfile": r"^ARG VERSION=",
    "deploy/helm/tocsin/Chart.yaml": r"^(?:version|appVersion): ",
    "deploy/kubernetes/kustomization.yaml": r"newTag: ",
    "deploy/kubernetes-replicated/kustomization.yaml": r"newTag: ",
    "docs/usage/install.md": r"pip install tocsin-",
    "uv.lock": r'^name = "tocsin"\nversion = "',
}


def main(arguments: Sequence[str]) -> int:
    """Write the copies, or with ``--check`` only compare them; return the exit code."""
    version = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]["version"]
    status = 0
    for name, prefix in COPIES.items():
        pattern = re.compile(rf"({prefix})\d[\w.]*(?:-rc\d+)?", re.MULTILINE)
        wanted, count = pattern.subn(rf"\g<1>{version}", (ROOT / name).read_text("utf-8"))
        if not count:
            sys.exit(f"{name} has no version after {prefix!r}: update tools/sync_version.py")
        if name.endswith("Chart.yaml"):  # Helm needs 1.0.0-rc1 for Python's 1.0.0rc1.
            wanted = re.sub(r"(?m)^(version: [\d.]+)rc", r"\1-rc", wanted)
        status |= write_or_check(ROOT / name, wanted, arguments)
    return status


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
