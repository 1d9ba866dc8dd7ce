"""A rule that is expanded in some years has the days that dateutil finds from its start."""

import random
from datetime import date, datetime, time, timedelta
from itertools import takewhile

import pytest
from dateutil.rrule import rrulestr

from tests.support.scale import seeds
from tocsin.services.calendars.recurrence_rules import DateBudget, expand_rule

# dateutil searches until the year 9999 for a rule without further days, so stay close to it.
WANTED = range(date(9993, 1, 1).toordinal(), date(9998, 1, 1).toordinal())
WEEKDAYS = ["MO", "TU", "WE", "TH", "FR", "SA", "SU"]
VALUES = {
    "INTERVAL": [2, 3, 5, 40],
    "COUNT": [1, 7, 60, 2_000],
    "WKST": WEEKDAYS,
    "BYDAY": [*WEEKDAYS, "1MO", "-1FR", "4TH"],
    "BYMONTH": [1, 2, 7, 12],
    "BYMONTHDAY": [1, 15, 29, 31, -1],
    "BYYEARDAY": [1, 60, 366, -1],
    "BYSETPOS": [1, 2, -1],
}


def make_rule(rng):
    rule = {"FREQ": [rng.choice(["YEARLY", "MONTHLY", "WEEKLY", "DAILY"])]}
    values = VALUES | ({"BYWEEKNO": [1, 20, 53, -1]} if rule["FREQ"] == ["YEARLY"] else {})
    for name in rng.sample(sorted(values), rng.randint(0, 3)):
        rule[name] = rng.sample(values[name], rng.randint(1, 3) if name.startswith("BY") else 1)
    return rule


@pytest.mark.parametrize("seed", seeds(8))
def test_a_rule_has_the_days_that_dateutil_finds(seed):
    rng, with_days = random.Random(seed), 0
    for _ in range(50):
        rule, start = make_rule(rng), date(9986, 1, 1) + timedelta(rng.randrange(4_000))
        if rule["FREQ"] == ["WEEKLY"] and "BYSETPOS" in rule:
            # dateutil counts the first week's positions from the start, RFC 5545 from the week's.
            start -= timedelta(start.weekday() - WEEKDAYS.index(rule.get("WKST", ["MO"])[0]))
        text = ";".join(f"{name}={','.join(map(str, values))}" for name, values in rule.items())
        oracle = rrulestr(text, dtstart=datetime.combine(start, time()))
        days = takewhile(lambda day: day.toordinal() < WANTED.stop, oracle)
        expected = [day.date() for day in days if day.toordinal() in WANTED]
        try:
            found = expand_rule(rule, start, WANTED, DateBudget(1))
        except ValueError as error:
            assert "matches no date" in str(error)  # noqa: PT017
            found = []
        assert found == expected, (text, start)
        with_days += bool(found)
    assert with_days > 20
