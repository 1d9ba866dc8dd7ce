"""A real server for programs to talk to."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.processes.process import KEY, Tocsin
from tocsin import Client
from tocsin.node.embedded.declared import declared


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Tocsin]:
    env = {"TOCSIN_EGRESS_ALLOW": "127.0.0.0/8"}
    started = Tocsin(tmp_path_factory.mktemp("node"), env=env).start()
    yield started
    started.close()


@pytest.fixture(scope="module")
def admin(node: Tocsin) -> Iterator[Client]:
    with Client(f"127.0.0.1:{node.port}", key=KEY) as client:
        yield client


@pytest.fixture
def database(tmp_path: Path) -> Iterator[str]:
    yield f"sqlite:///{tmp_path}/app.db"
    declared.clear()
