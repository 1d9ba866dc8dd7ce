"""Strategies for cron fields, and time zones with unusual rules."""

from hypothesis import assume
from hypothesis import strategies as st

from tocsin.domain.schedule.cron_syntax_and_day_rule import NeverFiresError, parse_cron

# Each is odd in its own way: half an hour, midnight, Ramadan, a lost day, hours off the hour,
# three quarters, the southern summer, two changes within a week.
ODD_ZONES = [
    "Europe/Berlin",
    "America/New_York",
    "Australia/Lord_Howe",
    "Africa/Cairo",
    "Africa/Casablanca",
    "Pacific/Apia",
    "Pacific/Chatham",
    "Asia/Kathmandu",
    "America/Sao_Paulo",
    "America/Havana",
    "America/St_Johns",
    "Asia/Gaza",
    "America/Caracas",
    "Antarctica/Troll",
    "Europe/Dublin",
]
MONTHS = ("jan", "FEB", "Mar", "apr", "may", "JUN", "jul", "aug", "sep", "oct", "nov", "dec")
WEEKDAYS = ("sun", "MON", "Tue", "wed", "thu", "FRI", "sat")


def field(low: int, high: int, *, star: int = 2, step_from: bool = True) -> st.SearchStrategy[str]:
    value = st.integers(low, high)
    span = st.tuples(value, value).filter(lambda ends: ends[0] < ends[1])
    step = st.integers(1, high)
    items: list[st.SearchStrategy[str]] = [
        value.map(str),
        span.map(lambda ends: f"{ends[0]}-{ends[1]}"),
        st.tuples(span, step).map(lambda t: f"{t[0][0]}-{t[0][1]}/{t[1]}"),
    ]
    if step_from:
        items.append(st.tuples(st.integers(low, high - 1), step).map(lambda t: f"{t[0]}/{t[1]}"))
    lists = st.lists(st.one_of(items), min_size=1, max_size=3).map(",".join)
    stars = st.just("*") | step.map(lambda n: f"*/{n}")
    return st.one_of([lists, stars, *[st.just("*")] * star])


minutes = field(0, 59, star=1)
hours = field(0, 23)
days = field(1, 31, star=5) | st.just("L")
months = field(1, 12, star=8) | st.sampled_from(MONTHS)
weekdays = (
    field(0, 7, star=5, step_from=False)
    | st.sampled_from(WEEKDAYS)
    | st.tuples(st.sampled_from(WEEKDAYS), st.integers(1, 5)).map(lambda t: f"{t[0]}#{t[1]}")
)


def readable(expression: str) -> None:
    try:
        parse_cron(expression)
    except NeverFiresError:
        assume(False)
