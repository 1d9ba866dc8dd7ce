"""The single file with ``exec`` and ``runner``, on a Python 3.9 that has no packages."""

import subprocess
from functools import cache
from pathlib import Path

import tocsin
from tests.support.suite.needs import require
from tocsin.api.site.single_file import build_single_file

PYTHON = Path(__file__).parents[3] / ".tools/python39/bin/python3.9"

_ADD_BYTECODE = """
import importlib.util, io, marshal, sys, zipfile

header = importlib.util.MAGIC_NUMBER + (1).to_bytes(12, "little")  # Unchecked, as in PEP 552.
content = io.BytesIO(sys.stdin.buffer.read())
with zipfile.ZipFile(content, "a") as archive:
    for name in archive.namelist():
        if name.endswith(".py"):
            code = compile(archive.read(name), name, "exec")
            archive.writestr(name + "c", header + marshal.dumps(code))
sys.stdout.buffer.write(content.getvalue())
"""


def download() -> bytes:
    """The file as a node serves it."""
    return build_single_file(tocsin.__version__)


def single_file(folder: Path, content: bytes | None = None) -> str:
    """Write the file, with Python 3.9 as its interpreter, and return its path.

    A given ``content`` runs as it is. Without one, bytecode spares each start the compilation.
    """
    require("python39")
    archive = content.partition(b"\n")[2] if content else _compiled_archive()
    path = folder / "tocsin.pyz"
    path.write_bytes(f"#!{PYTHON} -S\n".encode() + archive)
    path.chmod(0o755)
    return str(path)


@cache
def _compiled_archive() -> bytes:
    archive = download().partition(b"\n")[2]
    return subprocess.check_output([PYTHON, "-S", "-c", _ADD_BYTECODE], input=archive)
