"""Expressions of Quartz and AWS against what their manuals say that they match."""

from datetime import UTC, datetime, timedelta

from hypothesis import given
from hypothesis import strategies as st

from tests.support.scale import examples
from tocsin.domain.instant import parse_instant
from tocsin.domain.schedule import parse_schedule
from tocsin.domain.schedule.dialects import translate_dialects

START = datetime(2026, 6, 1, tzinfo=UTC)
DAYS = ("SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT")

# Each draws a text together with the values that it stands for.
Field = tuple[str, frozenset[int]]


def field(low: int, high: int) -> st.SearchStrategy[Field]:
    """Values, ranges that may run over the end, steps, and lists of values."""
    value = st.integers(low, high)
    size = high - low + 1

    def span(ends: tuple[int, int]) -> Field:
        first, last = ends
        length = (last - first) % size + 1
        return f"{first}-{last}", frozenset((first - low + i) % size + low for i in range(length))

    return st.one_of(
        st.just(("*", frozenset(range(low, high + 1)))),
        st.lists(value, min_size=1, max_size=3).map(
            lambda chosen: (",".join(map(str, chosen)), frozenset(chosen))
        ),
        st.tuples(value, value).map(span),
        st.tuples(value, st.integers(1, size - 1)).map(
            lambda pair: (f"{pair[0]}/{pair[1]}", frozenset(range(pair[0], high + 1, pair[1])))
        ),
    )


names = st.sampled_from(range(7)).map(lambda day: (DAYS[day], frozenset({day + 1})))
weekdays = field(1, 7) | names


@given(field(0, 59), field(0, 23), weekdays, st.booleans(), st.integers(0, 14 * 1_440))
@examples(200)
def test_a_translation_fires_when_the_fields_match(
    minute: Field, hour: Field, weekday: Field, of_aws: bool, offset: int
) -> None:
    common = f"{minute[0]} {hour[0]} ? * {weekday[0]}"
    expression = f"cron({common} *)" if of_aws else f"0 {common}"
    reading = translate_dialects(expression, timezone="UTC")[0]
    assert reading.dialect.startswith("AWS" if of_aws else "Quartz")
    assert reading.schedule is not None
    after = START + timedelta(minutes=offset)
    expected = after + timedelta(minutes=1)
    while (
        expected.minute not in minute[1]
        or expected.hour not in hour[1]
        or expected.isoweekday() % 7 + 1 not in weekday[1]  # Sunday = 1
    ):
        expected += timedelta(minutes=1)
    schedule = parse_schedule(reading.schedule, now=0)
    found = schedule.next_after(parse_instant(after.isoformat()))
    assert found == parse_instant(expected.isoformat())


@given(st.text("0123456789*?/-,#LWHMONSU() ", max_size=40) | st.text(max_size=20))
@examples(500)
def test_garbage_has_readings_that_are_accepted_or_none(text: str) -> None:
    for reading in translate_dialects(text, timezone="Europe/Berlin"):
        if reading.schedule is not None:
            assert parse_schedule(reading.schedule, now=0).describe()
