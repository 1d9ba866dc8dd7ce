"""`tools/ui.py` requires a Node.js that works, and says what it is doing."""

import json
import os
import re
import sys
from pathlib import Path

import pytest
from tools import ui

PACKAGE = json.loads((ui.UI / "package.json").read_text())
LOCKED = json.loads((ui.UI / "package-lock.json").read_text())["packages"]


def write_program(path: Path, script: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)


@pytest.fixture
def machine(tmp_path, monkeypatch):
    """A checkout, and a function that gives the machine a version of Node.js."""
    (tmp_path / "package.json").write_text(json.dumps(PACKAGE))
    (tmp_path / "package-lock.json").write_text("{}")
    write_program(tmp_path / "bin/npm", "mkdir -p node_modules; echo $1 >> calls")
    for name, path in {"ROOT": tmp_path, "UI": tmp_path}.items():
        monkeypatch.setattr(ui, name, path)
    monkeypatch.setenv("PATH", f"{tmp_path}/bin{os.pathsep}{os.environ['PATH']}")
    return lambda version: write_program(tmp_path / "bin/node", f"echo v{version}")


@pytest.mark.parametrize("version", ["26.0.0", "27.1.0"])
def test_a_node_js_that_is_new_enough_is_used(machine, tmp_path, version):
    machine(version)
    assert ui.find_npm() == str(tmp_path / "bin/npm")


@pytest.mark.parametrize("version", ["24.19.0", "25.9.0"])
def test_an_older_node_js_is_refused_with_both_versions(machine, version):
    machine(version)
    with pytest.raises(
        ui.Unable, match=f"Node.js 26 or newer with npm, but the PATH has {version}"
    ):
        ui.find_npm()


def test_every_locked_package_supports_the_versions_that_count_as_working():
    def allows(required, version):
        lowest = ui._numbers(required)
        return version >= lowest and (required.strip().startswith(">=") or version[0] == lowest[0])

    ranges = {package.get("engines", {}).get("node", ">=0") for package in LOCKED.values()}
    for version in map(ui._numbers, PACKAGE["engines"]["node"].split("||")):
        for required in ranges:
            assert any(allows(part, version) for part in required.split("||")), (version, required)


def test_the_packages_are_installed_again_after_a_change_of_node_js(machine, tmp_path):
    for version in ("26.0.0", "26.0.0", "26.1.0"):
        machine(version)
        ui.npm("test")
    assert (tmp_path / "calls").read_text().split() == ["ci", "test", "test", "ci", "test"]


def test_a_long_step_says_that_it_is_still_running(machine, tmp_path, monkeypatch):
    machine("26.1.0")
    write_program(
        tmp_path / "bin/npm", "mkdir -p node_modules; until grep -q still log; do :; done"
    )
    monkeypatch.setattr(ui, "PROGRESS_INTERVAL", 0.01)
    with (tmp_path / "log").open("w") as log, monkeypatch.context() as patch:
        patch.setattr(sys, "stderr", log)
        ui.npm("test")
    assert re.match(r"Downloading .*\n  still working, \d+ s\n", (tmp_path / "log").read_text())
