"""Secret settings can be read from files, as Docker and Kubernetes supply them."""

import os
import sqlite3

import pytest

from tocsin.cli.common.failure import CommandFailed
from tocsin.cli.host.catalogue import settings_catalogue
from tocsin.cli.host.settings import (
    effective_settings,
    time_zone_warnings,
    unknown_variable_warnings,
)
from tocsin.cli.main import run
from tocsin.client.found import find_key

URLS = {
    "database": "postgresql://tocsin:hunter2@db/tocsin",
    "redis": "redis://:hunter2@cache:6379/0",
    "proxy": "http://me:hunter2@proxy:3128",
    "watchdog_url": "https://example.com/ping/hunter2",
}
OWN_FILE_SETTING = {"secret_key", "vault_credential"}
SECRETS = {setting.name for setting in settings_catalogue() if setting.secret} | URLS.keys()


@pytest.fixture(autouse=True)
def file(tmp_path, monkeypatch):
    for name in [name for name in os.environ if name.startswith("TOCSIN_")]:
        monkeypatch.delenv(name)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    return tmp_path / "secret"


@pytest.mark.parametrize("name", sorted(SECRETS - OWN_FILE_SETTING))
@pytest.mark.parametrize("form", ["{}", "{}\n", "\ufeff{}\r\n"])
def test_the_file_wins_over_the_variable_and_an_option_over_both(name, form, file, monkeypatch):
    value = URLS.get(name, "s" * 40)
    file.write_bytes(form.format(value).encode())
    monkeypatch.setenv(f"TOCSIN_{name.upper()}", value + "1")
    monkeypatch.setenv(f"TOCSIN_{name.upper()}_FILE", str(file))
    assert getattr(effective_settings({}), name) == value
    assert getattr(effective_settings({name: value + "/"}), name) == value + "/"
    assert unknown_variable_warnings() == []


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (None, "No such file"),
        (b" \n", "is empty"),
        ("hunter2-hunter2".encode("utf-16"), "not one line of UTF-8"),
        (b"hunter2\nhunter2\n", "not one line of UTF-8"),
        (b"hunter2", "8 to 200 characters"),
    ],
)
def test_an_unusable_file_is_refused_by_its_variable(content, reason, file, monkeypatch):
    if content is not None:
        file.write_bytes(content)
    monkeypatch.setenv("TOCSIN_BOOTSTRAP_KEY", "s" * 40)
    monkeypatch.setenv("TOCSIN_BOOTSTRAP_KEY_FILE", str(file))
    with pytest.raises(CommandFailed) as caught:
        effective_settings({})
    (problem,) = caught.value.details
    assert problem.startswith("TOCSIN_BOOTSTRAP_KEY_FILE")
    assert reason in problem
    assert "hunter2" not in problem


def test_a_database_that_is_mistaken_for_the_file_with_its_url_is_refused(
    file, monkeypatch, capsys
):
    sqlite3.connect(file).execute("CREATE TABLE jobs (name)").connection.close()
    monkeypatch.setenv("TOCSIN_DATABASE_FILE", str(file))
    assert run(["migrate"]) == 2
    assert "the value of TOCSIN_DATABASE" in " ".join(capsys.readouterr().err.split())


def test_commands_on_the_database_prefer_the_file_as_the_server_does(file, monkeypatch, capsys):
    file.write_text("sqlite:///from-file.db")
    monkeypatch.setenv("TOCSIN_DATABASE", "sqlite:///from-image.db")
    run(["database", "hold"])
    assert "from-image.db" in "".join(capsys.readouterr().err.split())
    monkeypatch.setenv("TOCSIN_DATABASE_FILE", str(file))
    run(["database", "hold"])
    assert "from-file.db" in "".join(capsys.readouterr().err.split())


@pytest.mark.parametrize("name", sorted(OWN_FILE_SETTING))
def test_released_file_settings_stay_paths(name, file, monkeypatch):
    monkeypatch.setenv(f"TOCSIN_{name.upper()}_FILE", str(file))
    settings = effective_settings({})
    assert (getattr(settings, name), getattr(settings, f"{name}_file")) == (None, str(file))


def test_a_client_in_the_container_finds_the_first_key_in_its_file(file, monkeypatch):
    file.write_text("from-the-file\n")
    monkeypatch.setenv("TOCSIN_BOOTSTRAP_KEY_FILE", str(file))
    assert find_key("http://127.0.0.1:8080") == "from-the-file"
    assert find_key("https://tocsin.example.com") is None


@pytest.mark.parametrize("zone", ["", "UTC", "Etc/UTC", ":/etc/localtime"])
def test_a_tz_that_names_no_other_zone_needs_no_warning(zone, monkeypatch):
    monkeypatch.setenv("TZ", zone)
    assert time_zone_warnings() == []
