from contextlib import closing

import pytest

from tests.integration.standalone.fake_node import FakeNode
from tests.support.standalone.runner_host import Host


@pytest.fixture
def node():
    with closing(FakeNode()) as fake:
        yield fake


@pytest.fixture
def host(tmp_path):
    with closing(Host(tmp_path / "host")) as one:
        yield one
        print(one.log())
