"""An incident has, for somebody who sees a part of it, the state of that part."""

from dataclasses import replace

import pytest

from tocsin.domain.alerts.incident import Closing, Severity, SubjectKind, measure_downtime
from tocsin.domain.alerts.incident_part import limit_to_subjects
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.subjects import named_subject

STATE = IncidentState(
    id="incident",
    namespace="default",
    number=1,
    severity=Severity.CRITICAL,
    cause=None,
    opened_at=100,
    updated_at=100,
    joined_at=100,
    route=(),
    subjects=3,
    down=3,
)


def job(since, recovered_at=None, **fields):
    subject = named_subject(SubjectKind.JOB, str(since), "refund")
    return replace(subject, since=since, recovered_at=recovered_at, **fields)


@pytest.mark.parametrize(
    ("visible", "closing"),
    [
        pytest.param([job(110, 120), job(115)], None, id="one is still down"),
        pytest.param([job(110, 120)], Closing.RECOVERED, id="a success"),
        pytest.param([job(110, 120, marked_by="ana")], Closing.MARKED, id="a mark"),
        pytest.param([job(110, 120, set_aside=True)], Closing.PAUSED, id="a pause is no recovery"),
        pytest.param(
            [job(110, 120, set_aside=True, is_superseded=True)],
            Closing.SUPERSEDED,
            id="it has another problem",
        ),
    ],
)
def test_the_part_closes_as_its_last_subject_has_ended(visible, closing):
    assert limit_to_subjects(STATE, visible).closing_reason is closing


def test_the_time_in_which_only_hidden_subjects_were_down_is_no_downtime():
    visible = [job(110, 120), job(200, 205)]
    part = limit_to_subjects(STATE, visible)
    assert (part.opened_at, part.closed_at) == (110, 205)
    assert measure_downtime(visible, 110, 205, part.relapse_offset) == 15


def test_somebody_who_sees_all_subjects_gets_the_stored_state():
    assert limit_to_subjects(STATE, [job(110), job(120), job(130)]) == STATE
