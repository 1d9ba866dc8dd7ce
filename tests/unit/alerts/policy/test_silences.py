"""When a silence is in force, and when it next begins."""

from tests.support.build import HOUR, MINUTE, NOW
from tests.support.monitors.states import HOURLY, minute
from tests.support.tables import table
from tocsin.domain.alerts.policy.silences import Silence
from tocsin.domain.instant import FOREVER

RECURS = {"recurring": HOURLY, "duration": 10 * MINUTE}


@table(
    ("fields", "now", "until", "next_start"),
    {
        "without limits it lasts forever": ({}, NOW, FOREVER, None),
        "it is active just before its end": ({"ends_at": NOW}, NOW - 1, NOW, None),
        "its end is excluded": ({"ends_at": NOW}, NOW, None, None),
        "it stays over after its end": ({"ends_at": NOW}, NOW + 1, None, None),
        "it waits for its start": ({"starts_at": NOW}, NOW - 1, None, NOW),
        "its start is included": ({"starts_at": NOW}, NOW, FOREVER, None),
        "it goes on after its start": ({"starts_at": NOW}, NOW + 1, FOREVER, None),
        "a recurrence waits for its start": (RECURS, NOW - 1, None, NOW),
        "a recurrence includes its start": (RECURS, NOW, minute(10), minute(60)),
        "a recurrence lasts its whole duration": (RECURS, minute(10) - 1, minute(10), minute(60)),
        "a recurrence excludes its end": (RECURS, minute(10), None, minute(60)),
        "adjoining recurrences merge": (RECURS | {"duration": HOUR}, NOW, minute(120), minute(60)),
        "the smallest gap keeps them apart": (
            RECURS | {"duration": HOUR - 1},
            NOW,
            minute(60) - 1,
            minute(60),
        ),
        "overlapping recurrences merge": (
            RECURS | {"duration": HOUR + 1},
            minute(1),
            minute(120) + 1,
            minute(60),
        ),
        "none begins at the very end": (RECURS | {"ends_at": minute(60)}, minute(20), None, None),
        "one begins just before the end": (
            RECURS | {"ends_at": minute(60) + 1},
            minute(20),
            None,
            minute(60),
        ),
        "it can start midway": (RECURS | {"starts_at": minute(5)}, minute(-30), None, minute(5)),
        "a start in a gap waits for a recurrence": (
            RECURS | {"starts_at": minute(20)},
            minute(-30),
            None,
            minute(60),
        ),
    },
)
def test_a_silence_includes_its_start_but_not_its_end(fields, now, until, next_start):
    silence = Silence(name="own", **fields)
    assert silence.active_until(now) == until
    assert silence.next_start(now) == next_start
