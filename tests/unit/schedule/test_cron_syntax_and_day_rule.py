"""Which cron expressions are accepted, and which times they match."""

import pytest

from tocsin.domain.instant import format_instant, parse_instant
from tocsin.domain.schedule.cron_field import CronSyntaxError
from tocsin.domain.schedule.cron_next_fire_and_dst import cron_times
from tocsin.domain.schedule.cron_syntax_and_day_rule import NeverFiresError, parse_cron


@pytest.mark.parametrize(
    ("expression", "after", "expected"),
    [
        ("* * * * *", "2026-01-01T00:00:00Z", "2026-01-01T00:01:00Z"),
        ("* * * * *", "2026-01-01T00:00:59.999Z", "2026-01-01T00:01:00Z"),
        ("* * * * * *", "2026-01-01T00:00:00.001Z", "2026-01-01T00:00:01Z"),
        ("0 2 * * *", "2026-01-01T02:00:00Z", "2026-01-02T02:00:00Z"),
        ("0 2 * * *", "2026-01-01T01:59:59.999Z", "2026-01-01T02:00:00Z"),
        ("31 10-15 1 * * MON-FRI", "2026-01-03T00:00:00Z", "2026-01-05T01:10:31Z"),
        ("31 10-15 1 * * mon-fri", "2026-01-05T01:15:31Z", "2026-01-06T01:10:31Z"),
        ("*/20 */15 * * * *", "2026-01-01T00:00:40Z", "2026-01-01T00:15:00Z"),
        ("5-5/2 * * * *", "2026-01-01T00:05:00Z", "2026-01-01T01:05:00Z"),
        ("50/5 * * * *", "2026-01-01T00:50:00Z", "2026-01-01T00:55:00Z"),
        ("0 0 L * *", "2026-02-01T00:00:00Z", "2026-02-28T00:00:00Z"),
        ("0 0 L,15 * *", "2026-02-01T00:00:00Z", "2026-02-15T00:00:00Z"),
        ("0 0 LW * *", "2026-01-31T00:00:00Z", "2026-02-27T00:00:00Z"),
        ("0 0 * * 5L", "2026-01-01T00:00:00Z", "2026-01-30T00:00:00Z"),
        ("0 0 * * friL", "2026-01-01T00:00:00Z", "2026-01-30T00:00:00Z"),
        ("0 0 * * MON#2", "2026-01-01T00:00:00Z", "2026-01-12T00:00:00Z"),
        ("0 0 * * 7", "2026-01-01T00:00:00Z", "2026-01-04T00:00:00Z"),
        ("0 0 * * sun", "2026-01-01T00:00:00Z", "2026-01-04T00:00:00Z"),
        ("0 0 * * 6-7", "2026-01-04T00:00:00Z", "2026-01-10T00:00:00Z"),
        ("0 0 1 JAN,jul *", "2026-01-01T00:00:00Z", "2026-07-01T00:00:00Z"),
        # Either day field is enough, unless one starts with a star.
        ("0 0 13 * FRI", "2026-01-03T00:00:00Z", "2026-01-09T00:00:00Z"),
        ("0 0 */12 * FRI", "2026-01-03T00:00:00Z", "2026-02-13T00:00:00Z"),
        ("0 0 29 2 *", "2026-01-01T00:00:00Z", "2028-02-29T00:00:00Z"),
        ("0 0 29 2 *", "2096-03-01T00:00:00Z", "2104-02-29T00:00:00Z"),
        ("0 0 * 2 MON#5", "2072-03-01T00:00:00Z", "2112-02-29T00:00:00Z"),
        ("@hourly", "2026-01-01T00:00:00Z", "2026-01-01T01:00:00Z"),
        ("@DAILY", "2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"),
        ("@midnight", "2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"),
        ("@weekly", "2026-01-01T00:00:00Z", "2026-01-04T00:00:00Z"),
        ("@monthly", "2026-01-01T00:00:00Z", "2026-02-01T00:00:00Z"),
        ("@yearly", "2026-01-01T00:00:00Z", "2027-01-01T00:00:00Z"),
        ("@Annually", "2026-01-01T00:00:00Z", "2027-01-01T00:00:00Z"),
    ],
)
def test_an_expression_gives_its_next_fire_time_in_utc(
    expression: str, after: str, expected: str
) -> None:
    found = cron_times(expression, "UTC").next_after(parse_instant(after))
    assert found is not None
    assert format_instant(found) == expected


@pytest.mark.parametrize(
    ("expression", "reasons"),
    [
        ("75 * * * *", ["minute: 75 is invalid; use 0-59"]),
        ("60 0 0 * * *", ["second: 60 is invalid; use 0-59"]),
        (
            "60 24 0 13 8",
            [
                "minute: 60 is invalid; use 0-59",
                "hour: 24 is invalid; use 0-23",
                "day-of-month: 0 is invalid; use 1-31",
                "month: 13 is invalid; use 1-12 or JAN-DEC",
                "day-of-week: 8 is invalid; use 0-7 or SUN-SAT",
            ],
        ),
        ("70,80 * * * *", ["minute: 70 is invalid; use 0-59", "minute: 80 is invalid; use 0-59"]),
        ("0 0 * FOO *", ["month: FOO is invalid; use 1-12 or JAN-DEC"]),
        ("1,,2 * * * *", ["minute: the list has an empty item"]),
        ("* * ? * *", ["day-of-month: ? is not accepted; * stands for any value"]),
        ("*/0 * * * *", ["minute: 0 is an invalid step; use 1-60"]),
        ("*/ * * * *", ["minute: '' is an invalid step; use 1-60"]),
        (
            "*/90 * * * *",
            [
                'minute: 90 is an invalid step; use 1-60; for longer intervals use {"every": …}; '
                "see the server's page /manual/docs/guides/schedule-recipes.md"
            ],
        ),
        ("50-10 * * * *", ["minute: 50-10 runs backwards; write it as 50-59,0-10"]),
        (
            "0 0 * * SAT-SUN",
            ["day-of-week: SAT-SUN runs backwards; write Sunday as 7 at the end of a range"],
        ),
        ("1- * * * *", ["minute: '' is invalid; use 0-59"]),
        ("-1 * * * *", ["minute: -1 is invalid; use 0-59"]),
        ("*-5 * * * *", ["minute: * is invalid; use 0-59"]),
        ("1-2-3 * * * *", ["minute: 2-3 is invalid; use 0-59"]),
        ("L * * * *", ["minute: L is only accepted in day-of-month and day-of-week"]),
        ("1#2 * * * *", ["minute: # is only accepted in day-of-week"]),
        (
            "0 0 15W * *",
            [
                "day-of-month: 15W is not accepted; only L and LW are, on their own; "
                "see the server's page /manual/docs/guides/schedule-recipes.md"
            ],
        ),
        ("0 0 * * L", ["day-of-week: L needs a day in front of it, as in 5L for the last Friday"]),
        ("0 0 * * 5#6", ["day-of-week: 6 after # is out of range; use 1-5"]),
        ("0 0 * * 1-5#2", ["day-of-week: 1-5 is invalid; use 0-7 or SUN-SAT"]),
        (
            "* * * *",
            [
                "has 4 fields: expected 5 (minute hour day-of-month month day-of-week), "
                "or 6 with second first"
            ],
        ),
        ("@reboot", ["@reboot is not accepted: it names an event, not a time"]),
        ("@every 5m", ['@every is not cron: give an interval instead, as {"every": "5m"}']),
        (
            "@dialy",
            [
                "@dialy is not a macro: @hourly, @daily, @midnight, @weekly, @monthly, @yearly, "
                "@annually are accepted; did you mean @daily?"
            ],
        ),
        *(
            (
                macro,
                [
                    f"{macro} is not a macro: @hourly, @daily, @midnight, @weekly, @monthly, "
                    "@yearly, @annually are accepted"
                ],
            )
            for macro in ("@bimonthly", "@weekdays")
        ),
        (
            "TZ=UTC 0 0 * * *",
            ["must not contain a time zone; set it in `timezone`"],
        ),
        ("0 0 * * m\u00f3n", ["has the character '\\xf3', which is not plain ASCII"]),
        ("\uff10 0 * * *", ["has the character '\\uff10', which is not plain ASCII"]),
        ("0," * 128 + "0 * * * *", ["is 265 characters long; at most 256 are accepted"]),
    ],
)
def test_an_error_names_the_field_and_its_accepted_values(
    expression: str, reasons: list[str]
) -> None:
    with pytest.raises(CronSyntaxError) as caught:
        parse_cron(expression)
    assert list(caught.value.reasons) == reasons


@pytest.mark.parametrize("expression", ["", " ", "@", "* * * * * * *", "a b c d e", "\0 * * * *"])
def test_a_malformed_expression_is_rejected(expression: str) -> None:
    with pytest.raises(CronSyntaxError):
        parse_cron(expression)


@pytest.mark.parametrize(
    "expression", ["0 0 30 2 *", "0 0 31 2,4,6,9,11 *", "0 0 */20 * MON#2", "0 0 */20 2 MON#2"]
)
def test_impossible_dates_are_detected(expression: str) -> None:
    with pytest.raises(NeverFiresError):
        parse_cron(expression)


def test_a_day_of_the_month_or_any_weekday_is_every_day():
    assert parse_cron("0 7 15 * 0-6").day_rule.every_day
