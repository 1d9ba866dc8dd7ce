"""The engine builds with the machine's network. Each test restarts it in one with no way out."""

import fcntl
import shutil
import signal

import pytest

from tests.project.containers import stand_ins
from tests.project.containers.docker_host import ADDRESS, DockerHost, Receiver, copy_checkout
from tests.project.manual.docker_engine import stopped_engine
from tests.support.channels.service import Answer, answering
from tests.support.processes.network import isolated
from tests.support.suite.needs import TOOLS

DATA = TOOLS / "docker/data"
"""It outlasts the tests, so that the next run finds its build cache."""


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    return copy_checkout(tmp_path_factory.mktemp("source"))


@pytest.fixture(scope="module")
def engine(source):
    """A stopped engine that has every step of the image in its cache."""
    with DATA.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        with stopped_engine(DATA.resolve()) as engine:
            with engine.downloading():
                engine.clear()
                stand_ins.add_python(engine, source)
                engine.docker("build", "--tag", "example.com/tocsin:new", source)
                engine.docker("image", "prune", "--force")
            yield engine


@pytest.fixture
def host(engine, source, tmp_path):
    """It has no container and no volume, and Compose has not built an image on it."""
    with isolated() as network:
        network.ip(f"address add {ADDRESS}/32 dev lo")
        engine.start(network)
        try:
            engine.clear()
            engine.docker("rmi", "--force", "tocsin-single-tocsin", "tocsin:local")
            yield DockerHost(engine, network, shutil.copytree(source, tmp_path / "clone"))
            engine.clear()
        finally:
            engine.stop(signal.SIGKILL)


@pytest.fixture
def receiver(host):
    with answering(lambda _: Answer(200), host="0.0.0.0", port=Receiver.port) as service:
        yield Receiver(service)
