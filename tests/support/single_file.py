"""The single file with ``exec`` and ``runner``, on a Python 3.9 that has no packages."""

from pathlib import Path

import tocsin
from tests.suite.needs import require
from tocsin.api.site.single_file import build_single_file

PYTHON = Path(__file__).parents[2] / ".tools/python39/bin/python3.9"


def single_file(folder: Path, content: bytes | None = None) -> str:
    """Write the file, with Python 3.9 as its interpreter, and return its path."""
    require("python39")
    archive = (content or build_single_file(tocsin.__version__)).partition(b"\n")[2]
    path = folder / "tocsin.pyz"
    path.write_bytes(f"#!{PYTHON} -S\n".encode() + archive)
    path.chmod(0o755)
    return str(path)
