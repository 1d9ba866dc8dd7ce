"""Each test, its hosts and its servers share one loopback interface, and reach nothing else.

Whatever needs a package index must come from a fixture with a wider scope than the test.
"""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from tests.project.hosts.host import Host
from tests.project.hosts.installation import copy_checkout, download_wheels
from tests.project.hosts.server import Authority, Server
from tests.support.processes.network import isolated
from tests.support.standalone.runner_host import small_disk
from tests.support.suite.needs import SystemdHost


def pytest_itemcollected(item: pytest.Item) -> None:
    item.add_marker(pytest.mark.exhaustive)
    item.add_marker(pytest.mark.needs("root", "systemd-host"))


@pytest.fixture(autouse=True)
def network() -> Iterator[Path]:
    with isolated() as namespace:
        yield namespace.file


@pytest.fixture
def boot(tmp_path: Path, network: Path) -> Iterator[Callable[..., Host]]:
    """Boots a fresh host with the given name. A failed test shows the end of each journal."""
    with ExitStack() as stack:

        def boot_host(name: str, tree: Path = SystemdHost.tree) -> Host:
            # In a container, tmp_path is on an overlay, which cannot hold another one's changes.
            disk = stack.enter_context(small_disk(tmp_path / name, megabytes=4_096))
            assert disk, "a tmpfs cannot be mounted"
            host = Host(disk, name, tree)
            stack.callback(host.power_off)
            stack.callback(lambda: host.is_running and host.run("journalctl -n 60", check=False))
            host.boot()
            return host

        yield boot_host


@pytest.fixture
def host(boot: Callable[[str], Host]) -> Host:
    return boot("db-1")


@pytest.fixture
def authority(tmp_path: Path) -> Authority:
    """A private CA. No host trusts it before ``host.trust(authority.certificate)``."""
    return Authority(tmp_path)


@pytest.fixture
def server(tmp_path: Path, authority: Authority, network: Path) -> Iterator[Server]:
    """A running node at https://tocsin.example.com."""
    with closing(Server(tmp_path, authority, network)) as node:
        node.start()
        yield node


@pytest.fixture(scope="session")
def downloads(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A checkout and its dependencies, for `upload_downloads`. Needs ``git`` and ``ui``."""
    folder = tmp_path_factory.mktemp("downloads")
    copy_checkout(folder / "checkout")
    download_wheels(folder / "wheels")
    return folder
