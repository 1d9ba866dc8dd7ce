"""The oracle accepts a record that keeps the promise, and finds the damage in one that does not."""

from dataclasses import replace

import pytest

from tests.simulation.alerts.stretches.messages import read_email
from tests.simulation.alerts.stretches.oracle import Oracle
from tests.simulation.alerts.stretches.record import (
    PAGER,
    Action,
    Kind,
    Message,
    Record,
    Result,
    Rule,
    Run,
    Subject,
)
from tests.support.stories.clock import DAY, HOUR, MINUTE
from tests.support.tables import table

RESULTS = {".": Result.SUCCEEDED, "F": Result.FAILED, "M": Result.MISSED, "x": Result.LOST}

JOB = Subject(name="job-1", kind="job", first=HOUR, every=HOUR)
OTHER = replace(JOB, name="job-2")
POLL = replace(JOB, is_latest=True)
PAGED = replace(JOB, channels=(PAGER,))
MONITOR = replace(JOB, kind="monitor")
CALL = Subject(name="job-1", kind="call", first=HOUR, is_latest=True)
CHILD = Subject(name="job-2", kind="job", first=2 * HOUR, every=DAY, parent="job-1")


def list_found(results, messages, actions=()):
    """``results`` has a character for each run of a subject, and the rest succeed."""
    subjects = {subject.name: subject for subject in results}
    record = Record(subjects=subjects, end=9 * HOUR, messages=messages, actions=list(actions))
    for subject, characters in results.items():
        times = subject.list_times(record.end)
        for at, character in zip(times, characters.ljust(9, "."), strict=False):
            if result := RESULTS.get(character):
                record.runs.append(Run(name=subject.name, at=at, scheduled=at, result=result))
    return list(Oracle(record).violations)


def alert(minute, *names, **fields):
    fields = {"channel": "team", "kind": Kind.ALERT, "title": "Failed", "incident": 1} | fields
    return Message(at=minute * MINUTE, down=frozenset(names), **fields)


def page(minute, *names, key="a", **fields):
    return alert(minute, *names, channel=PAGER, key=key, **fields)


FIRST = alert(120, "job-1")


@table(
    ("results", "earlier", "needed", "kind"),
    {
        "a failure needs an alert": ({JOB: ".F"}, [], FIRST, "job"),
        "a second job needs its own alert": (
            {JOB: ".FFFFF", OTHER: "..F"},
            [FIRST],
            alert(300, "job-2"),
            "job",
        ),
        "a new job has no second chance": ({POLL: "F"}, [], alert(60, "job-1"), "job"),
        "a second failure is announced": ({POLL: ".FF"}, [], alert(181, "job-1"), "second-chance"),
        "a missed report needs an alert": ({MONITOR: ".M"}, [], alert(124, "job-1"), "monitor"),
        "a second lost run is announced": ({MONITOR: ".x.x"}, [], alert(304, "job-1"), "lost-run"),
        "a failed one-off call needs an alert": ({CALL: "F"}, [], alert(60, "job-1"), "one-off"),
        "a child that outwaits its parent's recovery needs an alert": (
            {JOB: ".F", CHILD: " "},
            [FIRST],
            alert(305, "job-2"),
            "child-waits",
        ),
        "a child that waits for a forgiven parent needs an alert": (
            {POLL: ".F", CHILD: " "},
            [],
            alert(185, "job-2"),
            "chain-unheard",
        ),
    },
)
def test_a_message_that_is_missing_late_or_a_summary_is_found(results, earlier, needed, kind):
    assert list_found(results, [*earlier, needed]) == []
    for damaged in (
        [],
        [replace(needed, at=needed.at + 3 * MINUTE)],
        [replace(needed, kind=Kind.SUMMARY)],
        [replace(needed, kind=Kind.ACTION)],
    ):
        assert list_found(results, earlier + damaged) == [kind]


@pytest.mark.parametrize(
    ("results", "messages"),
    [({POLL: ".F"}, []), ({MONITOR: ".x"}, []), ({JOB: ".FFFFFFF", CHILD: " "}, [FIRST])],
    ids=["second-chance", "single-lost-run", "covered"],
)
def test_what_is_forgiven_or_covered_needs_no_message(results, messages):
    assert list_found(results, messages) == []


@pytest.mark.parametrize(("minute", "found"), [(191, []), (200, ["dismissed"])])
def test_an_action_ends_the_gap(minute, found):
    close = Action(at=190 * MINUTE, verb="close", incident=1)
    messages = [FIRST, alert(minute, "job-2")]
    assert list_found({JOB: ".FFF", OTHER: "..FF"}, messages, [close]) == found


def test_an_action_ends_a_second_chance():
    close = Action(at=130 * MINUTE, verb="close", incident=1)
    assert list_found({POLL: ".F"}, [alert(131, "job-1")], [close]) == []
    assert list_found({POLL: ".F"}, [], [close]) == ["dismissed-unannounced"]


@pytest.mark.parametrize(("key", "found"), [("b", []), ("a", ["no-page"])])
def test_a_relapse_needs_a_new_page(key, found):
    messages = [page(60, "job-1"), page(180, "job-1", key=key)]
    assert list_found({PAGED: "F.FFFF"}, messages) == found


@pytest.mark.parametrize(("minute", "found"), [(240, []), (180, ["early-resolve"])])
def test_a_page_lasts_until_the_recovery(minute, found):
    messages = [page(120, "job-1"), page(minute, kind=Kind.RESOLVE)]
    assert list_found({PAGED: ".FF"}, messages) == found


def test_a_healthy_job_may_not_be_called_down():
    assert list_found({JOB: ""}, [FIRST]) == ["false-name"]


@table(
    ("title", "text", "down", "recovered"),
    {
        "an awaited parent is not counted as down": (
            "Late: job-2",
            "Late since Tue 02:15. waiting for job-1",
            {"job-2"},
            set(),
        ),
        "the text names those that the title counts": (
            "Failed: job-1 and 1 more",
            "job-1, job-2: failed Tue 02:15",
            {"job-1", "job-2"},
            set(),
        ),
        "a recovery lists who is still down": (
            "Recovered: job-1; 1 still down",
            "job-2: failed Tue 02:15",
            {"job-2"},
            {"job-1"},
        ),
        "what has failed and recovered is not down": (
            "Failed and recovered: job-1; 1 still down",
            "",
            set(),
            {"job-1"},
        ),
    },
)
def test_an_email_names_its_subjects(title, text, down, recovered):
    message = read_email("team", 0, title, text)
    assert (message.down, message.recovered) == (down, recovered)


ESCALATING = replace(JOB, rule=Rule(escalate_after=30 * MINUTE, escalate_to="team-lead"))
REMINDING = replace(JOB, rule=Rule(remind=30 * MINUTE))
ACKNOWLEDGED = Action(at=70 * MINUTE, verb="acknowledge", incident=1)


@pytest.mark.parametrize(
    ("subject", "later", "actions", "found"),
    [
        pytest.param(ESCALATING, {"minute": 90, "channel": "team-lead"}, [], [], id="in time"),
        pytest.param(ESCALATING, None, [], ["no-escalation"], id="never"),
        pytest.param(ESCALATING, None, [ACKNOWLEDGED], [], id="acknowledged"),
        pytest.param(
            ESCALATING, {"minute": 65, "channel": "team-lead"}, [], ["early-escalation"], id="early"
        ),
        pytest.param(REMINDING, None, [], ["no-reminder"], id="no reminder"),
        pytest.param(JOB, {"minute": 65, "channel": "ops"}, [], ["wrong-audience"], id="others"),
        pytest.param(JOB, {"minute": 65, "title": "Down again"}, [], ["false-again"], id="again"),
    ],
)
def test_who_hears_and_when_again(subject, later, actions, found):
    messages = [alert(60, "job-1")]
    if later := dict(later or {}):
        messages.append(alert(later.pop("minute"), "job-1", **later))
    assert list_found({subject: "F"}, messages, actions) == found
