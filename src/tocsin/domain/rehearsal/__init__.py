"""Simulation of a change's effect on future fires.

::

    rehearsal    the whole: from jobs before and after to findings
    finding      one thing to know, as a sentence
    changes      fires that go, move or come, in sentences
    differences  the same as values: two schedules compared day by day
    ahead        the end of a schedule, odd hours when the clocks change, overlaps
    crowds       the busiest minute (minutes: the calls of a year, added up by the day)
    day_words    days and times in words (local: on which day and at what time a fire is)
    outage       an outage replayed by the real planner
"""

from tocsin.domain.rehearsal.finding import Finding, Kind
from tocsin.domain.rehearsal.outage import Missed, Outage, replay
from tocsin.domain.rehearsal.rehearsal import CROWD, Change, Rehearsal, rehearse

__all__ = [
    "CROWD",
    "Change",
    "Finding",
    "Kind",
    "Missed",
    "Outage",
    "Rehearsal",
    "rehearse",
    "replay",
]
