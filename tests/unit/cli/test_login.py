"""Which key a command uses, and what it says where that one does not work."""

from pathlib import Path

import pytest

from tests.unit.cli.fake_api import FakeApi, api_fixture, problem
from tocsin.cli.main import run
from tocsin.client.logins import saved_key
from tocsin.node.logins import save_key

api = api_fixture
Captured = pytest.CaptureFixture[str]

SESSION = {
    "auth": "on",
    "key": {"name": "ops", "prefix": "abcdefgh"},
    "role": "admin",
    "namespace": "*",
    "actions": ["read"],
}


@pytest.fixture(autouse=True)
def _home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    for name in ("TOCSIN_KEY", "TOCSIN_BOOTSTRAP_KEY", "TOCSIN_NAMESPACE"):
        monkeypatch.delenv(name, raising=False)


def refused(api: FakeApi, capsys: Captured, *args: str, status: int = 401) -> str:
    api.on("GET", "/jobs", problem(status, "A key is needed", detail="this key does not work"))
    assert api.tocsin(*args, "jobs", "list") == 6
    return capsys.readouterr().err.removeprefix("Error: this key does not work\n")


def test_a_stale_variable_is_named_with_the_key_that_it_hides(
    api: FakeApi, capsys: Captured, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = save_key(api.url, "good")
    monkeypatch.setenv("TOCSIN_KEY", "stale")
    saved = f"{path}, where it is saved for {api.url}"
    for status in (401, 403):
        assert refused(api, capsys, status=status) == (
            f"The key came from TOCSIN_KEY. There is another one in {saved}; "
            "to use that, unset TOCSIN_KEY.\n"
        )
    assert "The key came from --key. There is another one in TOCSIN_KEY" in refused(
        api, capsys, "--key", "typed"
    )
    assert [asked.headers["authorization"] for asked in api.asked] == [
        "Bearer stale",
        "Bearer stale",
        "Bearer typed",
    ]


def test_an_authentication_error_names_the_source_of_the_key(
    api: FakeApi, capsys: Captured, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert refused(api, capsys).startswith(
        f"Neither --key nor TOCSIN_KEY gives a key, and none is saved for {api.url}. "
        "'tocsin login' saves a key for this server; 'tocsin keys recover' makes one"
    )
    monkeypatch.setenv("TOCSIN_KEY", "stale")
    assert refused(api, capsys).startswith(
        "The key came from TOCSIN_KEY; give another, or unset TOCSIN_KEY. 'tocsin login' saves"
    )
    assert refused(api, capsys, status=403) == ""


def test_a_key_option_does_not_carry_over_to_the_next_command(api: FakeApi) -> None:
    api.on("GET", "/jobs", {"items": [], "next_cursor": None})
    api.tocsin("--key", "typed", "--namespace", "team", "jobs", "list")
    api.tocsin("jobs", "list", "--key", "later")
    api.tocsin("jobs", "list")
    sent = [
        (one.headers.get("authorization"), "tocsin-namespace" in one.headers) for one in api.asked
    ]
    assert sent == [("Bearer typed", True), ("Bearer later", False), (None, False)]


def test_the_first_key_of_a_container_is_used_on_its_own_machine_only(
    api: FakeApi, monkeypatch: pytest.MonkeyPatch
) -> None:
    from tocsin.cli.remote.key_lookup import find_key_candidates

    monkeypatch.setenv("TOCSIN_BOOTSTRAP_KEY", "first")
    assert [key.secret for key in find_key_candidates(api.url)] == ["first"]
    assert find_key_candidates("https://tocsin.example.com") == []


def test_login_says_which_key_overrides_the_saved_one(
    api: FakeApi, capsys: Captured, monkeypatch: pytest.MonkeyPatch
) -> None:
    api.on("GET", "/session", SESSION)
    monkeypatch.setenv("TOCSIN_KEY", "stale")
    assert api.tocsin("login", "--key", "good") == 0
    assert saved_key(api.url) == "good"
    assert (
        "Commands use the key in TOCSIN_KEY instead, until you unset it." in capsys.readouterr().err
    )
    assert api.tocsin("whoami") == 0
    assert "From       TOCSIN_KEY\n" in capsys.readouterr().out
    assert api.tocsin("login") == 0
    assert saved_key(api.url) == "stale"
    assert run(["login", "--show", "--server", api.url]) == 0
    assert capsys.readouterr().out == "stale\n"
