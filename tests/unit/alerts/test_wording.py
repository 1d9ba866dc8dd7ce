"""Each type of alert, closing and reason of a run has its words."""

from tocsin.domain.alerts.incident import AlertType, Closing
from tocsin.domain.executions.model import Reason
from tocsin.domain.wording.alert_types import (
    ALERT_WORDS,
    CLOSING_WORDS,
    describe_problem,
    get_alert_words,
)
from tocsin.domain.wording.phrases import format_phrase, phrase_json
from tocsin.domain.wording.runs import RUN_WORDS


def test_every_alert_type_closing_and_reason_has_a_row():
    assert set(ALERT_WORDS) == set(AlertType)
    assert set(CLOSING_WORDS) == set(Closing)
    assert set(RUN_WORDS) == set(Reason)


def test_an_alert_type_of_a_newer_server_is_shown_by_its_name():
    phrase = describe_problem(get_alert_words("very_haunted"), 5)
    assert format_phrase(phrase, str) == "very haunted since 5"


def test_the_api_sends_the_times_of_a_phrase_as_data():
    phrase = describe_problem(get_alert_words(AlertType.FAILED), 0, 2, missed_since=60_000)
    assert phrase_json(phrase) == [
        "Missed every run since ",
        {"at": "1970-01-01T00:01:00Z"},
        "; before that, ",
        "failing since ",
        {"at": "1970-01-01T00:00:00Z"},
        ", 2 in a row",
    ]
