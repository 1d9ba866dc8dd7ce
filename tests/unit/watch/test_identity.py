"""The name under which a host is installed, and under which it reports after a boot."""

from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from tocsin.standalone.watch import command, identity, retirement, settings

INSTALL = ("--server", "https://tocsin.example.com", "--yes")


@pytest.fixture
def host(tmp_path, monkeypatch):
    """A host with its files in a temporary directory, and with neither systemd nor a server."""
    host = SimpleNamespace(name="img", response={})
    saved, unit = tmp_path / "watch.json", tmp_path / "unit"
    unit.touch()
    installer = MagicMock(replace=lambda _path, content, _mode: saved.write_bytes(content))
    fakes = {
        "SETTINGS": saved,
        "UNIT": unit,
        "STATE": tmp_path / "state.json",
        "RETIRED": tmp_path / "retired",
        "default_name": lambda: host.name,
        "read_machine": lambda: "machine",
        "SourceClient": lambda _: SimpleNamespace(put=lambda **_: host.response),
        "Installer": lambda _: installer,
        "run_command": lambda _, work: work(),
    }
    for name in ("has_systemd", "run_program", "start_and_observe_service", "load_variables"):
        fakes[name] = MagicMock()
    for name in ("Watcher", "cron_logging", "shell_setup", "_print_preview"):
        fakes[name] = MagicMock()
    for module in (command, identity, retirement, settings):
        for name in fakes.keys() & vars(module).keys():
            monkeypatch.setattr(module, name, fakes[name])
    return host


def boot():
    """Return the name under which the service reports, and whether it warns about that name."""
    command.main(["--foreground"])
    (used,) = command.Watcher.call_args.args
    return used.name, bool(identity.describe_doubt(used))


def test_the_installer_warns_about_the_name_of_another_host_before_it_asks(
    host, capsys, monkeypatch
):
    host.response = {"shared": True}
    monkeypatch.setattr(command, "ask", lambda _: False)
    with pytest.raises(command.Failed, match="nothing was changed"):
        command.main(INSTALL[:2])
    warning = capsys.readouterr().err
    assert "--name NEW" in warning
    assert "failures do not alert" in warning


def test_a_replacement_is_installed_with_a_warning_and_upgraded_without(host, capsys):
    host.response = {"shared": True}
    command.main(INSTALL)
    assert "another host" in capsys.readouterr().err
    command.main(INSTALL)
    assert not capsys.readouterr().err
    assert boot() == ("img", False)


@pytest.mark.parametrize("response", [{"shared": False}, {}])
def test_the_installer_does_not_warn_about_a_free_name(host, capsys, response):
    host.response = response
    command.main(INSTALL)
    assert not capsys.readouterr().err


def test_a_copy_of_a_retired_host_never_reports_under_the_retired_name(host):
    command.main(INSTALL)
    command.main(["--retire"])
    host.name = "cl2"
    assert boot() == boot() == ("cl2", False)


def test_a_host_that_has_returned_from_retirement_keeps_its_source_when_renamed(host):
    command.main(INSTALL)
    command.main(["--retire"])
    assert boot() == ("img", False)
    host.name = "renamed"
    assert boot() == ("img", True)
