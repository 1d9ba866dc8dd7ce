import pytest

from tests.api.conftest import api, store  # noqa: F401
from tests.inputs.server import Server


@pytest.fixture
def server():
    server = Server()
    yield server
    server.close()
