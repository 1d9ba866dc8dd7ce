"""``tocsin limits``."""

import pytest


@pytest.mark.exhaustive
def test_limits_are_set_one_by_one_listed_and_lifted(shell):
    shell.run("limits", "set", "team-a", "--max-jobs", "5000")
    shell.run("limits", "set", "team-a", "--min-interval", "60s")
    assert shell.run("limits", "list").split()[-4:] == ["team-a", "0", "5,000", "1m"]
    assert shell.run("limits", "set", "team-a", "--max-jobs", "none").split()[-2:] == ["none", "1m"]
    shell.run("limits", "delete", "team-a")
    assert "team-a" not in shell.run("limits", "list")
