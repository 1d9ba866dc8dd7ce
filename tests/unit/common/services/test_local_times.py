"""Times that a request gives in a job's zone."""

from tocsin.domain.instant import format_instant
from tocsin.services.common.local_times import read_local_range


def test_a_range_includes_both_occurrences_of_a_repeated_time():
    span = read_local_range("2026-10-25T02:30", "2026-10-25T02:30", "Europe/Berlin")
    assert list(map(format_instant, span)) == ["2026-10-25T00:30:00Z", "2026-10-25T01:30:00Z"]
