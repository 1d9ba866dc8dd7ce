"""The dates on which a schedule runs. The specification is docs/usage/calendars.md.

The oracle's copy of a schedule has its calendar's definition under ``days``.
"""

from datetime import date, datetime, timedelta
from itertools import dropwhile
from zoneinfo import ZoneInfo

from tests.support.stories.clock import EPOCH

_ONE_DAY = timedelta(days=1)


def runs_on_day_of(schedule, time, earlier=()):
    """Whether an expression that matches every date runs on the local date of an instant.

    A run that one of the ``earlier`` calendars has moved to a past day does not move back.
    """
    day = datetime.fromtimestamp(EPOCH + time, ZoneInfo(schedule["timezone"])).date()
    if not _is_open(schedule, day):
        return False
    if nth := schedule.get("business_day"):
        month = (day.replace(day=number) for number in range(1, 32))  # January
        return [one for one in month if _is_open(schedule, one)][nth - (nth > 0)] == day
    step = {"next": -_ONE_DAY, "previous": _ONE_DAY}.get(schedule.get("when_closed"))
    sources = [day]
    while step and not _is_open(schedule, sources[-1] + step):
        sources.append(sources[-1] + step)
    for former in earlier if step == _ONE_DAY else ():
        sources = list(dropwhile(lambda one, former=former: not _is_open(former, one), sources))
    return any(_is_repeated(schedule.get("repeat"), one) for one in sources)


def keeps_due_runs(before, after):
    """Whether only the calendar has changed, of a schedule whose runs move instead of ceasing."""
    moves = "when_closed" in after or "business_day" in after
    return moves and before | {"days": None} == after | {"days": None}


def _is_open(schedule, day):
    if (calendar := schedule.get("days")) is None or str(day) in calendar["open"]:
        return True
    weekend = ["sat", "sun"] if calendar["weekend"] is None else calendar["weekend"]
    return str(day) not in calendar["closed"] and f"{day:%a}".lower() not in weekend


def _is_repeated(repeat, day):
    if repeat is None:
        return True
    elapsed = (day - date.fromisoformat(repeat["from"])).days
    passed = elapsed // 7 % repeat["weeks"] if "weeks" in repeat else elapsed % repeat["days"]
    return elapsed >= 0 and passed == 0
