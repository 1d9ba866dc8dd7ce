"""What holds for every test: nobody's own keys and settings get into them, and none is timed."""

import gc
import os
import re
from pathlib import Path

import certifi
import fastapi.dependencies.models
import pytest
import structlog
from hypothesis import HealthCheck, settings

from tests.support.processes.forks import fork_server, launch_prototype
from tests.support.processes.process import Tocsin
from tests.support.scale import is_in_sample
from tests.support.store.compiled_statements import share_compiled_statements
from tocsin.services.workers.process import WorkerProcess

# Out of the box an example that takes 0.2 s fails, and that is any one of thousands while the
# machine does something else.
settings.register_profile(
    "untimed",
    deadline=None,
    suppress_health_check=[HealthCheck.too_slow],
    # A plain run repeats its examples; a search for new ones is asked for with the scale.
    derandomize="TOCSIN_TEST_SCALE" not in os.environ,
)
settings.load_profile("untimed")

# With Python's thresholds the collector walks all collected tests again and again, for seconds.
gc.set_threshold(50_000, 5, 20)

# Rich takes a second to render the traceback of a logged exception.
structlog.dev.ConsoleRenderer.get_active().exception_formatter = structlog.dev.plain_traceback

# Failed assertions in these helper modules show their values, as those in test files do.
pytest.register_assert_rewrite("tests.growth.store", "tests.api", "tests.cli", "tests.integration")

_spawn_worker = WorkerProcess._start


def _fork_worker(worker, end):
    worker._process = fork_server().start_worker(end)


Tocsin.forked = True
WorkerProcess._start = _fork_worker
share_compiled_statements()

ON_EACH_STORE = re.compile(r"tests/(api|store)/(?!postgres/|replicated/)")
SAMPLED_STORES = {"replicated", "upgrading"}
"""These run the same SQL as SQLite does."""

pytest_plugins = ["tests.support.suite.plugin"]


def pytest_sessionstart(session: pytest.Session) -> None:
    if session.config.getoption("parallel"):
        launch_prototype()  # It warms up during the collection, which uses only one core.


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Collecting creates millions of objects and little garbage."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Where each test runs on each store, CI takes an eighth of the cases on ``SAMPLED_STORES``."""
    for item in items:
        params = item.callspec.params.values() if hasattr(item, "callspec") else ()
        is_variant = any(isinstance(value, str) and value in SAMPLED_STORES for value in params)
        is_matrix = ON_EACH_STORE.match(item.nodeid) and "state_machine" not in item.nodeid
        if is_variant and is_matrix and not is_in_sample(item.name, 8):
            item.add_marker(pytest.mark.exhaustive)


@pytest.fixture
def cold_start(monkeypatch: pytest.MonkeyPatch) -> None:
    """Nodes and workers start as programs of their own, to test the start or what `ps` shows."""
    monkeypatch.setattr(Tocsin, "forked", False)
    monkeypatch.setattr(WorkerProcess, "_start", _spawn_worker)


@pytest.fixture(autouse=True, scope="module")
def _short_collections() -> None:
    """Keep what outlives a module out of later collections, which would stall its tests."""
    # FastAPI's caches keep every node whose routes it has built, and with it the node's tasks.
    # Thousands of those slow down `asyncio.all_tasks`, which the stores of tests call often.
    for function in vars(fastapi.dependencies.models).values():
        if hasattr(function, "cache_clear"):
            function.cache_clear()
    gc.collect()
    gc.freeze()


@pytest.fixture(autouse=True, scope="session")
def _one_authority(tmp_path_factory: pytest.TempPathFactory) -> None:
    """No test calls a public server, and each client would spend 20 ms on their authorities."""
    end = "-----END CERTIFICATE-----\n"
    bundle = tmp_path_factory.mktemp("trust") / "authority.pem"
    bundle.write_text(Path(certifi.where()).read_text("utf-8").partition(end)[0] + end, "utf-8")
    os.environ["SSL_CERT_FILE"] = str(bundle)
    certifi.where = lambda: str(bundle)


@pytest.fixture(autouse=True, scope="session")
def _no_own_logins(tmp_path_factory: pytest.TempPathFactory) -> None:
    os.environ["XDG_CONFIG_HOME"] = str(tmp_path_factory.mktemp("config"))
    for name in ("TOCSIN_KEY", "TOCSIN_NAMESPACE", "TOCSIN_SERVER"):
        os.environ.pop(name, None)


@pytest.fixture(autouse=True)
def _no_leaked_server():
    """Undo `tocsin --server`, which sets the variable for the rest of the process."""
    was_set = "TOCSIN_SERVER" in os.environ
    yield
    if not was_set:
        os.environ.pop("TOCSIN_SERVER", None)
