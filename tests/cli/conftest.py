"""A real server, and a shell that is logged in to it."""

import re
import socket
import zlib
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.cli.shell import FILE, Captured, Shell
from tests.support.processes.process import KEY, Tocsin


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Tocsin]:
    """One server for each test file."""
    made = Tocsin(tmp_path_factory.mktemp("server")).start()
    yield made
    made.close()


@pytest.fixture
def shell(
    server: Tocsin, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: Captured,
    request: pytest.FixtureRequest,
) -> Iterator[Shell]:  # fmt: skip
    """A namespace of its own, and a file of which the port of its channel is ours."""
    monkeypatch.setenv("TOCSIN_SERVER", f"http://127.0.0.1:{server.port}")
    monkeypatch.setenv("TOCSIN_KEY", KEY)
    name = re.sub(r"[_\W]", "-", request.node.name)
    short = name if len(name) <= 40 else f"test-{zlib.crc32(name.encode())}"
    monkeypatch.setenv("TOCSIN_NAMESPACE", short)
    made = Shell(server, tmp_path, capfd)
    with socket.create_server(("127.0.0.1", 0)) as taken:
        made.port = taken.getsockname()[1]
        made.write(FILE.replace("PORT", str(made.port)))
        yield made
