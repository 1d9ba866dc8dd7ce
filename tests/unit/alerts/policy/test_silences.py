"""When a silence is in force, and when it next begins."""

import pytest

from tests.support.build import HOUR, MINUTE, NOW
from tests.support.monitors.states import HOURLY, minute
from tocsin.domain.alerts.policy.silences import Silence
from tocsin.domain.instant import FOREVER

RECURS = {"recurring": HOURLY, "duration": 10 * MINUTE}


@pytest.mark.parametrize(
    ("fields", "now", "until", "next_start"),
    [
        ({}, NOW, FOREVER, None),
        ({"ends_at": NOW}, NOW - 1, NOW, None),
        ({"ends_at": NOW}, NOW, None, None),
        ({"ends_at": NOW}, NOW + 1, None, None),
        ({"starts_at": NOW}, NOW - 1, None, NOW),
        ({"starts_at": NOW}, NOW, FOREVER, None),
        ({"starts_at": NOW}, NOW + 1, FOREVER, None),
        (RECURS, NOW - 1, None, NOW),
        (RECURS, NOW, minute(10), minute(60)),
        (RECURS, minute(10) - 1, minute(10), minute(60)),
        (RECURS, minute(10), None, minute(60)),
        (RECURS | {"duration": HOUR}, NOW, minute(120), minute(60)),
        (RECURS | {"duration": HOUR - 1}, NOW, minute(60) - 1, minute(60)),
        (RECURS | {"duration": HOUR + 1}, minute(1), minute(120) + 1, minute(60)),
        (RECURS | {"ends_at": minute(60)}, minute(20), None, None),
        (RECURS | {"ends_at": minute(60) + 1}, minute(20), None, minute(60)),
        (RECURS | {"starts_at": minute(5)}, minute(-30), None, minute(5)),
        (RECURS | {"starts_at": minute(20)}, minute(-30), None, minute(60)),
    ],
)
def test_a_silence_includes_its_start_but_not_its_end(fields, now, until, next_start):
    silence = Silence(name="own", **fields)
    assert silence.active_until(now) == until
    assert silence.next_start(now) == next_start
