"""The route that serves ``tocsin exec`` and ``tocsin runner`` as one executable zip archive."""

import asyncio
import io
import zipfile
from functools import cache
from importlib.metadata import distribution
from pathlib import Path

from fastapi import FastAPI, Response

from tocsin.api.auth.route_requirements import public_route

PATH = "/tocsin.pyz"

_PACKAGE = Path(__file__).parents[2]
_SOURCES = (
    "__init__.py",
    "client/__init__.py",
    "client/logins.py",
    "client/naming.py",
    "client/resending.py",
    "client/state.py",
    "client/tls.py",
    "domain/__init__.py",
    "domain/executions/__init__.py",
    "domain/executions/keyword_matching.py",
    "domain/secrets/__init__.py",
    "domain/secrets/encodings.py",
    "domain/sources/__init__.py",
    "domain/sources/names.py",
    "files.py",
    "standalone/**/*.py",
)
# Any Python can parse this.
_MAIN = """\
import sys

if sys.version_info < (3, 9):
    sys.exit("tocsin needs Python 3.9 or newer")

from tocsin.standalone.main import main

main({version!r})
"""


def add_routes(app: FastAPI, version: str) -> None:
    """Add the download route. It needs no key, as the archive holds only published source code."""

    @app.get(PATH, include_in_schema=False)
    @public_route()
    async def single_file() -> Response:
        content = await asyncio.to_thread(build_single_file, version)
        return Response(content, media_type="application/octet-stream")


@cache
def build_single_file(version: str) -> bytes:
    """Build the zip archive from the installed source files; the result is reproducible."""
    files = {"__main__.py": _MAIN.format(version=version).encode()}
    for pattern in _SOURCES:
        for path in _PACKAGE.glob(pattern):
            files[path.relative_to(_PACKAGE.parent).as_posix()] = path.read_bytes()
    # Python 3.9 and 3.10 have no tomllib.
    for file in distribution("tomli").files or ():
        if file.suffix == ".py" or file.name == "LICENSE":
            files[f"tomli/{file.name}"] = file.read_binary()
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w") as archive:
        for name, data in sorted(files.items()):
            archive.writestr(zipfile.ZipInfo(name), data, zipfile.ZIP_DEFLATED)
    # Offsets count from the start of the archive, so that the setup can replace the first line.
    return b"#!/usr/bin/env python3\n" + content.getvalue()
