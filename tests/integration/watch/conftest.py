"""A control plane for each file, and a node for each test."""

from contextlib import ExitStack

import pytest

from tests.integration.watch.scene import Scene
from tests.support.watch.cron_jobs import control_plane


@pytest.fixture(scope="module")
def plane(tmp_path_factory):
    with control_plane(tmp_path_factory.mktemp("kubernetes")) as started:
        started.start_controller()
        yield started


@pytest.fixture
def scene(plane, tmp_path):
    with ExitStack() as stack:
        yield Scene(plane, tmp_path, stack)
        print((tmp_path / "watcher.log").read_text())
