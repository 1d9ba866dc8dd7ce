"""A node that cannot start exits with the reason."""

import re
import signal
from pathlib import Path

import pytest

from tests.support.delivery.refused import REFUSED
from tests.support.processes.fixtures import NodeFactory
from tests.support.processes.process import wait_until

LONG_LEASE = {"TOCSIN_LEASE_TTL": "60s"}
"""A busy machine cannot make such a node unready."""


def test_a_port_in_use_is_named_in_the_error(node: NodeFactory, tmp_path: Path) -> None:
    """The second one on a port ends and says so; the first one is not disturbed."""
    first = node(env=LONG_LEASE).start()
    second = node(
        database=tmp_path / "second.db", options=("--port", str(first.port))
    )  # the last --port counts
    ended = second.run_to_end()
    assert ended.code == 1, ended.output
    assert str(first.port) in ended.output
    assert "another program" in ended.output, ended.output
    assert first.is_ready()
    assert first.terminate() == 0


def test_a_duplicate_node_exits_without_joining(node: NodeFactory) -> None:
    """The commonest mistake: the same command twice. The first one goes on as if nothing was."""
    first = node(env=LONG_LEASE).start()
    second = node(database=first.database, options=("--port", str(first.port)))
    assert second.run_to_end().code == 1
    assert "another program" in second.log(), second.log()
    assert first.is_ready()
    assert first.rows().query("SELECT count(*) FROM nodes") == [(1,)], "it has joined the cluster"
    assert first.terminate() == 0


def test_each_invalid_variable_is_named_in_the_error(node: NodeFactory) -> None:
    """Every variable is named, and what it should hold."""
    garbage = {
        "TOCSIN_CLAIM_HORIZON": "banana",
        "TOCSIN_MAX_IN_FLIGHT": "-3",
        "TOCSIN_LOG_LEVEL": "shout",
        "TOCSIN_DEFAULT_RETRY_FACTOR": "nan",
        "TOCSIN_RETENTION": "-1d",
        "TOCSIN_MAX_JOBS": "10**6",
        "TOCSIN_EVENTS_KEPT": "many",
    }
    ended = node(env=garbage).run_to_end()
    assert ended.code == 2, f"exit code {ended.code}: {ended.output}"
    for variable, value in garbage.items():
        assert re.search(f"{variable}:? {re.escape(repr(value))}", ended.output), ended.output
    assert len(ended.output) < 2_000, "that is not a sentence each"


@pytest.mark.parametrize(
    ("variable", "value", "option"),
    [
        ("TOCSIN_DEMO", "perhaps", "demo"),
        ("TOCSIN_LEASE_TTL", "1s", "lease"),  # less than twice the heartbeat
    ],
)
def test_a_rejected_setting_names_its_option(
    variable: str, value: str, option: str, node: NodeFactory
) -> None:
    ended = node(env={variable: value}).run_to_end()
    assert ended.code == 2, f"exit code {ended.code}: {ended.output}"
    assert option in ended.output, ended.output


def test_an_invalid_database_url_lists_the_accepted_forms(node: NodeFactory) -> None:
    """A URL of no known form is refused with the forms that are known."""
    ended = node(options=("--database", "mysql://root@localhost/tocsin")).run_to_end()
    assert ended.code in {1, 2}, f"exit code {ended.code}: {ended.output}"
    assert "sqlite:///" in ended.output, ended.output
    assert len(ended.output) < 2_000, "that is not a sentence"


def test_unknown_variable_is_only_a_warning(node: NodeFactory) -> None:
    """A misspelt variable is named, with what was probably meant."""
    tocsin = node(env={"TOCSIN_RETENTON": "3d"}).start()
    assert "TOCSIN_RETENTION" in tocsin.log()


def test_a_non_local_address_is_named_in_the_error(node: NodeFactory) -> None:
    """An address that this machine does not have is named."""
    ended = node(options=("--host", "192.0.2.1")).run_to_end()
    assert ended.code == 1, ended.output
    assert "192.0.2.1" in ended.output


def test_an_unwritable_log_file_is_named_in_the_error(node: NodeFactory, tmp_path: Path) -> None:
    """A log file that cannot be opened is said before anything else happens."""
    path = tmp_path / "directory.log"
    path.mkdir()
    ended = node(options=("--log-file", str(path))).run_to_end()
    assert ended.code in {1, 2}, ended.output
    assert str(path) in ended.output, ended.output


@pytest.mark.usefixtures("cold_start")
def test_sigterm_stops_a_node_that_waits_for_its_database(node: NodeFactory) -> None:
    """By a handler of its own: the first process of a container does not die of a signal."""
    nowhere = f"postgresql://nobody@127.0.0.1:{REFUSED}/nothing"
    waiting = node(options=("--database", nowhere)).start(ready=False)
    wait_until(lambda: list(waiting.events("store.waiting")), "it waits")
    assert waiting.terminate() == 128 + signal.SIGTERM
    assert list(waiting.events("stopped.at_once"))
