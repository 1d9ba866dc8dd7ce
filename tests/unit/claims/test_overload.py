"""Which namespaces yield in an overload."""

import pytest

from tocsin.domain.claims.overload import choose_turn, find_causes, find_heavy_namespaces


def test_half_of_the_largest_backlog_is_a_cause_too():
    assert find_causes({"most": 100, "half": 50, "less": 49}) == {"most", "half"}


@pytest.mark.parametrize(("rate", "rivals"), [(10, {"busy", "busiest"}), (201, {"busiest"})])
def test_a_rival_is_busy_and_gets_more_than_all_who_are_behind(rate, rivals):
    rates = {"late": rate, "quiet": 200, "busy": 201, "busiest": 500}
    assert find_heavy_namespaces(rates, ["late", "starved"]) == rivals


@pytest.mark.parametrize(("ready", "chosen"), [("abc", "c"), ("ab", None), ("", None)])
def test_a_turn_goes_to_a_ready_namespace_well_below_its_share(ready, chosen):
    assert choose_turn({"a": 100, "b": 90, "c": 89}, set(ready)) == chosen
