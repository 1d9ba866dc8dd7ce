"""The scheduled times in a backfill's range."""

import pytest

from tests.support.build import DAY, HOUR, NOW, SECOND, every
from tocsin.domain.backfills.selection import list_scheduled_times
from tocsin.domain.errors import InvalidInput


def test_a_range_has_at_most_20_000_times():
    end = NOW + 20_000 * SECOND
    assert len(list_scheduled_times(every(SECOND), NOW, end - 1)) == 20_000
    with pytest.raises(InvalidInput, match="20,001 scheduled times"):
        list_scheduled_times(every(SECOND), NOW, end)


@pytest.mark.parametrize(("since", "hint"), [(NOW - DAY, True), (NOW, False)])
def test_an_empty_range_suggests_an_earlier_anchor_only_if_that_helps(since, hint):
    with pytest.raises(InvalidInput, match="no past scheduled time") as refused:
        list_scheduled_times(every(HOUR), since, NOW - 1)
    assert ("earlier anchor" in str(refused.value)) is hint
