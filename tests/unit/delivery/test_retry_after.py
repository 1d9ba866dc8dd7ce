"""Parsing the Retry-After header."""

import time

import pytest

from tests.support.build import NOW
from tocsin.delivery.deliver import parse_retry_after
from tocsin.domain.instant import parse_instant

AT = parse_instant("2026-12-24T18:00:00Z")


@pytest.mark.parametrize(
    ("value", "wait"),
    [
        ("0", 0),
        (" 120 ", 120_000),
        ("9" * 5_000, 10**12),
        ("Thu, 24 Dec 2026 18:00:07 GMT", 7_000),
        ("Thu, 24 Dec 2026 17:59:59 GMT", 0),
    ],
)
def test_retry_after_accepts_seconds_or_a_date(value: str, wait: int) -> None:
    assert parse_retry_after(value, AT) == wait


@pytest.mark.parametrize("zone", ["America/New_York", "Asia/Tokyo", "UTC"])
@pytest.mark.parametrize(
    "value",
    [
        "Thu, 24 Dec 2026 18:00:07 GMT",
        "Thursday, 24-Dec-26 18:00:07 GMT",
        "Thu Dec 24 18:00:07 2026",
        "Thu, 24 Dec 2026 18:00:07 -0000",
    ],
)
def test_each_form_of_a_date_is_gmt_in_any_local_time_zone(
    value: str, zone: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as there:
        there.setenv("TZ", zone)
        time.tzset()
        wait = parse_retry_after(value, AT)
    time.tzset()
    assert wait == 7_000


@pytest.mark.parametrize(
    "value",
    [
        "",
        "soon",
        "-1",
        "1.5",
        "\u0661",
        "Thu, 24 Dec 2026 25:00:00 GMT",
        f"Thu, 24 Dec {'9' * 20} 18:00:00 GMT",
        f"Thu, {'9' * 20} Dec 2026 18:00:00 GMT",
        f"Thu, 24 Dec 2026 {'9' * 20}:00:00 GMT",
        f"Thu, 24 Dec 2026 18:00:00 +{'9' * 20}",
        "9" * 20 + " Dec 2026",
    ],
)
def test_an_invalid_retry_after_is_ignored(value: str) -> None:
    assert parse_retry_after(value, NOW) is None
