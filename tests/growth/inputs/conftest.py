import pytest

from tests.api.conftest import api, store  # noqa: F401
from tests.growth.inputs.server import Server


@pytest.fixture
def server():
    server = Server()
    yield server
    server.close()
