"""Which silences and channels apply to an alert."""

import pytest

from tests.support.alerts import subject
from tests.support.build import DAY, HOUR, NOW, cron, every
from tocsin.domain.alerts.board import DailyWindow
from tocsin.domain.alerts.channel_selection import find_unselected_channels
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.alerts.rules_and_silences import (
    AlertPolicy,
    BoardRoute,
    RoutableChannel,
    Silence,
)
from tocsin.domain.alerts.selectors import SubjectSelector


def test_a_subject_is_silenced_until_the_last_of_its_silences_ends():
    silences = tuple(Silence(name="quiet", ends_at=NOW + hours * HOUR) for hours in (1, 3, 2))
    assert (
        AlertPolicy(silences=silences).evaluate(subject(), None, NOW).silenced_until
        == NOW + 3 * HOUR
    )


@pytest.mark.parametrize(("duration", "until"), [(HOUR - 1, HOUR - 1), (HOUR, 2 * HOUR)])
def test_recurrences_without_a_break_are_one_silence(duration, until):
    silence = Silence(name="quiet", recurring=cron("0 0,1 * * *"), duration=duration)
    assert silence.active_until(NOW) == NOW + until


def test_a_silence_ends_with_its_last_recurrence():
    silence = Silence(name="quiet", recurring=every(DAY, ends_at=NOW + 1), duration=HOUR)
    assert [silence.active_until(now) for now in (NOW, NOW + DAY)] == [NOW + HOUR, None]


@pytest.mark.parametrize(("since", "last", "applies"), [(1, 3, True), (3, 7, True), (6, 7, False)])
def test_a_board_gets_alerts_that_began_or_recurred_in_its_window(since, last, applies):
    route = BoardRoute(channel="slack", tags=(), window=DailyWindow.parse("02:00-06:00"))
    assert route.applies_to(subject(since=NOW + since * HOUR, last_at=NOW + last * HOUR)) is applies


@pytest.mark.parametrize(
    ("name", "matches"),
    [("backfill/load", True), ("backfill/other", False), ("runner/load", False)],
)
def test_the_name_of_a_job_selects_only_its_own_components(name, matches):
    assert (
        SubjectSelector(names=("load",)).matches(subject(name, kind=SubjectKind.COMPONENT))
        is matches
    )


def test_a_disabled_channel_is_not_reported_as_unselected():
    channels = (
        RoutableChannel(name="ops", default=True),
        RoutableChannel(name="spare"),
        RoutableChannel(name="off", enabled=False),
    )
    assert list(find_unselected_channels(AlertPolicy(channels=channels), ())) == ["spare"]
