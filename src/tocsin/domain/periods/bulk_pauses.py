"""Which pauses a bulk resume ends, and which a bulk pause extends.

A maintenance pauses many jobs or monitors at once, and later resumes them. It must neither wake
what somebody has paused for another reason, nor let anything wake before it has ended.
"""

from typing import Final

from tocsin.domain.instant import DAY, Millis
from tocsin.domain.periods.marks import Pause

BULK_PAUSE_FORMAT: Final = 10
"""The first format in which every pause records whether it is a bulk pause."""


def is_bulk_pause(pause: Pause, began_at: Millis, upgraded_at: Millis) -> bool:
    """Whether a bulk pause began a present pause, of which ``pause`` is the last part.

    An older version has not recorded that. Its pauses of the day before ``upgraded_at`` count,
    because the upgrade itself may be the maintenance.
    """
    if pause.is_bulk is None:
        return not pause.by_rule and began_at >= upgraded_at - DAY
    return pause.is_bulk


def ends_sooner(end: Millis | None, until: Millis | None) -> bool:
    """Whether a pause would end before a bulk pause that has the end ``until``."""
    return end is not None and until is not None and end < until
