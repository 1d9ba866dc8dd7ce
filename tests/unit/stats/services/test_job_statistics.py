"""The percentiles in a job's statistics."""

from dataclasses import astuple

import pytest

from tocsin.services.stats.service import percentiles


@pytest.mark.parametrize(
    ("count", "expected"),
    [(3, (2, 3, 3, 3, 2)), (20, (10, 19, 20, 20, 10.5)), (101, (51, 96, 100, 101, 51))],
)
def test_percentiles_take_the_nearest_rank(count, expected):
    assert astuple(percentiles(range(count, 0, -1))) == expected
