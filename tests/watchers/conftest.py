"""A control plane for each file, and a node for each test."""

from contextlib import ExitStack

import pytest

from tests.support.cron_jobs import control_plane
from tests.watchers.scene import Scene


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
