"""A monitor's ``parent`` on the command line."""

import json

from tests.support.processes.process import KEY


def parents(shell):
    listed = shell.run("monitors", "list", "--all", "--json").splitlines()
    return {monitor["name"]: monitor["parent"] for monitor in map(json.loads, listed)}


def test_an_unknown_parent_gets_one_warning(shell):
    for command in ("create", "update"):
        printed = shell.run("monitors", command, "backup", "--parent", f"{command}-host")
        assert printed.count("there is no monitor") == 1
        assert (
            f"there is no monitor '{command}-host' yet, so this parent groups no alerts" in printed
        )


def test_a_limited_key_imports_its_own_list(shell, monkeypatch, tmp_path):
    shell.run("monitors", "create", "vault-host")
    for name, parent in (("backup", "vault-host"), ("host", "backup"), ("dump", "host")):
        shell.run("monitors", "create", name, "--parent", parent, "--tag", "etl")
    before = parents(shell)
    key = shell.run("keys", "create", "etl", "--role", "editor", "--tag", "etl", "--json")
    monkeypatch.setenv("TOCSIN_KEY", json.loads(key)["key"])
    listed = shell.run("monitors", "list", "--all", "--json")
    assert "vault" not in listed
    (tmp_path / "listed").write_text(listed)
    for name in ("dump", "host"):  # The list has the child first.
        shell.run("monitors", "delete", name, "--yes")

    assert "there is no monitor" not in shell.run("monitors", "import", f"{tmp_path}/listed")
    monkeypatch.setenv("TOCSIN_KEY", KEY)
    assert parents(shell) == before
