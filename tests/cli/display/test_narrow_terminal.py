"""Tables and help on a terminal of 80 columns."""

import pytest
from rich.cells import cell_len

from tocsin.cli.display.output import ListTable
from tocsin.cli.main import run

LONG = "warehouse-inventory-reconciliation"


@pytest.fixture(autouse=True)
def narrow(monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")


def name_column(capsys, *names):
    table = ListTable("NAME", "OTHER", flexible=("NAME",))
    for name in names:
        table.add(name, "#" * 58)
    table.print()
    lines = capsys.readouterr().out.splitlines()[1:]
    assert [cell_len(line) for line in lines if "#" in line] == [80] * len(names)
    return [line.rstrip("# ") for line in lines]


def test_a_long_name_keeps_both_ends(capsys):
    shown = name_column(capsys, f"{LONG}-eu", f"{LONG}-us", f"{LONG}-us", "short", "部門" * 20)
    assert shown[:4] == ["warehouse-…iation-eu", *["warehouse-…iation-us"] * 2, "short"]


def test_names_that_differ_only_in_the_middle_are_wrapped(capsys):
    names = [f"{LONG}-{region}-{LONG}" for region in ("eu", "us")]
    assert "".join(name_column(capsys, *names)) == "".join(names)


@pytest.mark.parametrize(("group", "words"), [("jobs", ["replace", "429"]), ("keys", ["admin"])])
def test_help_does_not_cut_the_choices(group, words, capsys):
    assert run([group, "create", "--help-all"]) == 0
    shown = capsys.readouterr().out
    assert [word for word in words if word not in shown] == []
