"""A filter selects the same subjects alone, from a list, and through the index."""

from dataclasses import replace

import pytest

from tests.support.alerts.states import POLICY, failing
from tests.support.tables import table
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.alerts.policy.channel_selection import find_unselected_channels
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.domain.alerts.policy.selectors import SelectorIndex, SubjectSelector

SUBJECTS = [
    failing(name="load", tags=("prod",)),
    failing(kind="monitor", name="db-eu"),
    failing(kind="component", name="backfill/load"),
    failing(name="backfill/load"),
]


@table(
    ("fields", "positions"),
    {
        "an empty filter selects everything": ({}, [0, 1, 2, 3]),
        "one of its tags is enough": ({"tags": ("prod", "test")}, [0]),
        "a job's name selects its component, but no job that is named like that": (
            {"names": ("load",)},
            [0, 2],
        ),
        "a star matches any characters": ({"names": ("db-*",)}, [1]),
        "one of its patterns is enough": ({"names": ("db-e?", "none")}, [1]),
        "the name and the tags must both match": ({"names": ("load",), "tags": ("test",)}, []),
        "the kind monitor selects no job and no job's component": (
            {"kinds": (SubjectKind.MONITOR,)},
            [1],
        ),
        "the kind job selects the components of jobs too": (
            {"kinds": (SubjectKind.JOB,)},
            [0, 2, 3],
        ),
    },
)
def test_a_filter_selects_by_all_its_fields_and_includes_a_jobs_components(fields, positions):
    selector = SubjectSelector(**fields)
    index, expected = SelectorIndex([selector]), [SUBJECTS[position] for position in positions]
    assert selector.select(SUBJECTS) == expected
    assert [subject for subject in SUBJECTS if index.find_matching(subject)] == expected


@pytest.mark.parametrize(
    ("rules", "unselected"),
    [
        pytest.param(
            (), dict.fromkeys(("pager", "webhook"), "it is not a default channel"), id="no rules"
        ),
        pytest.param(
            (Rule(name="db", scope=SubjectSelector(names=("db-*",)), channels=("pager",)),),
            {"webhook": "it is not a default channel"},
            id="a rule selects one",
        ),
        pytest.param(
            (Rule(name="all", channels=("pager",)), Rule(name="late", channels=("webhook",))),
            {"email": "the rule all matches", "webhook": "the rule late names it, but"},
            id="a rule for everything hides the rest",
        ),
    ],
)
def test_a_channel_is_unselected_if_no_rule_in_use_or_monitor_names_it(rules, unselected):
    found = find_unselected_channels(replace(POLICY, rules=rules), ["chat"])
    assert found.keys() == unselected.keys()
    assert all(found[name].startswith(reason) for name, reason in unselected.items())
