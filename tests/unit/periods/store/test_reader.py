"""Reading the marks and pauses of a range of time."""

import pytest

from tests.support.build import HOUR, MINUTE, NOW, job
from tests.support.store.drive import add, pause, resume
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.marks import Mark, MarkKind


async def test_marks_are_read_with_their_note_from_both_ends_of_a_range(store):
    await add(store, of := job(created_at=NOW - 1, updated_at=NOW - 1))
    keys = [PeriodKey(NOW + minute * MINUTE) for minute in range(4)]
    mark = Mark(kind=MarkKind.DONE, at=NOW + 4 * MINUTE, by="ada", note="by hand")
    await store.mark_periods({of.id: keys}, mark)

    found = await store.read_periods(
        lambda reader: reader.load_marks(of.id, keys[1].time, keys[2].time), now=mark.at
    )

    assert found == {keys[1]: mark, keys[2]: mark}


@pytest.mark.parametrize(
    ("first", "last", "starts"), [(0, 11, [10]), (20, 31, [10, 30]), (21, 29, []), (60, 70, [50])]
)
async def test_each_pause_that_reaches_into_a_range_is_listed(store, first, last, starts):
    await store.raise_format(0)
    await add(store, of := job(), other := job())
    await pause(store, other)
    for offset, act in [(10, pause), (20, resume), (30, pause), (40, resume), (50, pause)]:
        of = await act(store, of, now=NOW + offset)

    pauses = await store.read_periods(
        lambda reader: reader.list_pauses(of.id, NOW + first, NOW + last), now=NOW + HOUR
    )

    assert sorted(found.began_at - NOW for found in pauses) == starts
