"""The examples are those that Tocsin sends, cover every type of alert, and are in plain words."""

import re

import pytest

from tests.simulation.alerts.messages.examples import SNAPSHOT, collect_examples, render
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.components import problem as kinds
from tocsin.domain.wording.alert_types import ALERT_WORDS

EVERYDAY_PROBLEMS = (
    kinds.WORK_DROPPED,
    kinds.OUTAGE_SKIPPED_RUNS,
    kinds.SOURCE_OFFLINE,
    kinds.ENTRIES_REMOVED,
    kinds.TWIN_HOSTS,
    kinds.MONITOR_UNUSUAL,
    kinds.PARENT_INCOMPLETE,
)
UNREADABLE = {
    "a raw timestamp": r"\d{4}-\d\d-\d\dT\d",
    "a route": r"/api/|\b(GET|POST|PUT|PATCH|DELETE) /",
    "an internal word": r"(?i)\b(degraded|unavailable|silent|overrun|component|inventory|twin)\b",
    "a title that says nothing": r"(?i)needs (attention|action)",
    "a component's internal name": r"\b(undone|source|monitor|dependency|outage)/\w",
    "the name of a kind": "|".join([*kinds.PROBLEM_KINDS, AlertType.NEVER_REPORTED]),
}


@pytest.mark.slow
def test_the_snapshot_is_current_and_lacks_no_type_of_alert():
    examples = collect_examples()
    assert render(examples) == SNAPSHOT.read_text("utf-8"), (
        "python -m tests.simulation.alerts.messages"
    )
    assert len(examples.emails) >= 20
    assert {subject["trouble"] for subject in examples.subjects} == set(AlertType)
    tags = {tag for subject in examples.subjects for tag in subject["tags"]}
    assert tags >= {kind.name for kind in EVERYDAY_PROBLEMS}


def test_the_snapshot_has_a_title_for_each_declared_type_and_everyday_problem():
    titles = re.findall(r"=\n(.*)", SNAPSHOT.read_text("utf-8"))
    # Only components are unavailable, and they have titles of their own.
    of_jobs = set(AlertType) - {AlertType.UNAVAILABLE}
    expected = [f"(?i){ALERT_WORDS[alert_type].label}: " for alert_type in of_jobs]
    expected += (kind.title.format(".+") for kind in EVERYDAY_PROBLEMS)
    for pattern in (*expected, "Daily summary: ", "Longer than usual: "):
        assert any(re.match(pattern, title) for title in titles), pattern


@pytest.mark.parametrize("fault", UNREADABLE)
def test_no_example_or_title_has(fault):
    titles = [kind.title for kind in kinds.PROBLEM_KINDS.values()]
    text = "\n".join(
        [SNAPSHOT.read_text("utf-8"), *titles, *(words.label for words in ALERT_WORDS.values())]
    )
    assert not re.search(UNREADABLE[fault], text)


def test_each_kind_of_problem_has_its_own_title():
    titles = {kind.title.format("x") for kind in kinds.PROBLEM_KINDS.values()}
    assert len(titles - {""}) == len(kinds.PROBLEM_KINDS)
