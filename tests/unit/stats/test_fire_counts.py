"""Fire times, counted per step and merged into the marks of a timeline."""

import pytest

from tests.support.build import MINUTE, NOW, every
from tocsin.domain.stats.fire_counts import FireCounter
from tocsin.domain.stats.timeline_spans import Span, group_fires_into_spans, merge_spans


@pytest.mark.parametrize(
    ("bounds", "counts"),
    [
        ({}, [10, 10]),
        ({"anchor": NOW + 7 * MINUTE}, [0, 6]),
        ({"starts_at": NOW + 2 * MINUTE}, [6, 10]),
        ({"ends_at": NOW + 6 * MINUTE + 1}, [10, 4]),
    ],
)
def test_intervals_count_only_between_their_start_and_end(bounds, counts):
    counter = FireCounter([NOW, NOW + 5 * MINUTE, NOW + 10 * MINUTE])
    for _ in range(2):
        counter.add(every(MINUTE, **bounds))
    assert list(counter.counts()) == [counts]


def test_the_last_mark_ends_with_the_range():
    spans = group_fires_into_spans(
        every(MINUTE), since=NOW, until=NOW + 7 * MINUTE, origin=NOW, step=5 * MINUTE
    )
    assert [span.count for span in spans] == [5, 2]


@pytest.mark.parametrize(
    ("counts", "merged"), [([1] * 48, [1] * 48), ([1] * 49, [49]), ([1, 2], [3])]
)
def test_dense_marks_merge_and_stay_a_lower_bound(counts, merged):
    spans = [
        Span(since=at, until=at, count=count, at_least=at == 0) for at, count in enumerate(counts)
    ]
    found = merge_spans(spans, origin=0, step=1)
    assert [span.count for span in found] == merged
    assert found[0].at_least
