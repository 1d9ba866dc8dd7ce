"""Keys that the command line remembers."""

import json
import stat
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace

import pytest

from tocsin.client.logins import logins_file, saved_key
from tocsin.node.logins import forget_key, save_key


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    return tmp_path


def test_each_server_has_its_key() -> None:
    assert saved_key("http://a:1") is None
    save_key("http://a:1/", "one")
    save_key("HTTP://B:2", "two")
    assert saved_key("a:1") == "one"
    assert saved_key("http://b:2") == "two"
    save_key("http://a:1", "three")
    assert saved_key("http://A:1") == "three"
    assert saved_key("https://a:1") is None
    assert forget_key("http://a:1")
    assert not forget_key("http://a:1")
    assert saved_key("http://b:2") == "two"


def test_saved_keys_are_readable_only_by_their_owner(home: Path) -> None:
    path = save_key("http://a:1", "one")
    assert path == logins_file() == home / "config" / "tocsin" / "logins.json"
    path.chmod(0o644)
    save_key("http://a:1", "two")
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert stat.S_IMODE(path.parent.stat().st_mode) == 0o700
    assert [one.name for one in path.parent.iterdir()] == ["logins.json"]


@pytest.mark.parametrize("content", ["", "nonsense", "[]", '{"http://a:1": 5}', "\xff"])
def test_a_damaged_file_counts_as_empty_and_is_replaced(content: str) -> None:
    path = save_key("http://b:1", "x")
    path.write_text(content, "latin-1")
    assert saved_key("http://a:1") is None
    save_key("http://a:1", "one")
    assert json.loads(path.read_text()) == {"http://a:1": "one"}


@pytest.mark.parametrize(
    "server",
    ["http://localhost:8080", "localhost:8080/", "http://[::1]:8080", "HTTP://0.0.0.0:8080"],
)
def test_the_names_of_this_machine_are_one_server(server: str) -> None:
    save_key("http://127.0.0.1:8080", "one")
    assert saved_key(server) == "one"
    assert saved_key(server.replace("8080", "8081")) is None
    save_key(server, "two")
    assert saved_key("http://127.0.0.1:8080") == "two"
    assert forget_key(server)
    assert saved_key("http://127.0.0.1:8080") is None


def test_a_key_that_was_saved_for_localhost_is_still_found() -> None:
    path = save_key("http://b:1", "x")
    path.write_text('{"http://localhost:8080": "one", "https://b.example:443": "two"}')
    assert saved_key("http://127.0.0.1:8080") == "one"
    assert saved_key("https://b.example") == "two"


def test_servers_that_start_at_once_lose_no_key() -> None:
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda port: save_key(f"http://a:{port}", str(port)), range(1, 65)))
    assert all(saved_key(f"http://a:{port}") == str(port) for port in range(1, 65))


def test_root_leaves_nothing_in_the_home_of_somebody_else(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("os.geteuid", lambda: 0)
    monkeypatch.setattr(
        "tocsin.node.logins.Path.stat", lambda _, **__: SimpleNamespace(st_uid=1_000)
    )
    monkeypatch.setattr("tocsin.node.logins.Path.exists", lambda _: True)
    with pytest.raises(PermissionError, match="belongs to another user"):
        save_key("http://a:1", "one")
    monkeypatch.undo()
    assert list(home.iterdir()) == []


def test_a_user_without_a_home_has_no_saved_keys(monkeypatch: pytest.MonkeyPatch) -> None:
    def nowhere() -> Path:
        raise RuntimeError("Could not determine home directory.")

    monkeypatch.delenv("XDG_CONFIG_HOME")
    monkeypatch.setattr("tocsin.node.logins.Path.home", nowhere)
    assert saved_key("http://a:1") is None
    with pytest.raises(OSError, match="no home directory"):
        save_key("http://a:1", "one")
