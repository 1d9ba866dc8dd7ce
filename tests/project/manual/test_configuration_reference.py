"""docs/operations/configuration.md is made from the settings."""

import importlib
from pathlib import Path
from types import ModuleType

import pytest

from tocsin.cli.host.catalogue import settings_catalogue

ROOT = Path(__file__).parents[3]


@pytest.fixture
def tool(monkeypatch: pytest.MonkeyPatch) -> ModuleType:
    monkeypatch.syspath_prepend(ROOT / "tools")
    return importlib.import_module("configuration_reference")


def test_the_document_is_up_to_date(tool: ModuleType) -> None:
    assert tool.main(["--check"]) == 0, "run `make docs`"


def test_every_setting_has_its_line(tool: ModuleType) -> None:
    lines = tool.reference().splitlines()
    for setting in settings_catalogue():
        [line] = [one for one in lines if one.startswith(f"| `{setting.variable}` ")]
        # The page gives this rule instead of a column of options.
        assert setting.option == setting.variable.replace("TOCSIN_", "--").replace("_", "-").lower()
        assert setting.default in line
        assert line.count("|") == 4


def test_a_document_that_is_out_of_date_is_detected_and_regenerated(
    tool: ModuleType,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.setattr(tool, "TARGET", tmp_path / "configuration.md")
    assert tool.main(["--check"]) == 1
    assert "run `make docs`" in capsys.readouterr().err
    assert tool.main([]) == 0
    assert tool.main(["--check"]) == 0
