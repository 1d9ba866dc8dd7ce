"""Schedules as JSON: every mistake is named, and what is written is read back."""

from typing import Any

import pytest

from tests.support.tables import table
from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import parse_instant
from tocsin.domain.schedule import At, Cron, Every, Schedule, parse_schedule, schedule_from_json

NOW = parse_instant("2026-06-01T12:00:00Z")


def problems(data: Any, **options: Any) -> list[tuple[str, str, str]]:
    with pytest.raises(InvalidInput) as caught:
        parse_schedule(data, now=NOW, **options)
    return [(p.field, p.code, p.message) for p in caught.value.problems]


def only_problem(data: Any, **options: Any) -> tuple[str, str, str]:
    (problem,) = problems(data, **options)
    return problem


class TestKinds:
    def test_a_cron_expression_is_parsed_and_trimmed(self) -> None:
        assert parse_schedule({"cron": " 0  2 * * * "}, now=NOW) == Schedule(
            kind=Cron(expression="0 2 * * *")
        )

    def test_every_counts_from_its_creation(self) -> None:
        schedule = parse_schedule({"every": "15m"}, now=NOW)
        assert schedule == Schedule(kind=Every(interval=900_000, anchor=NOW))

    def test_every_accepts_an_anchor(self) -> None:
        schedule = parse_schedule({"every": 90, "anchor": "2026-01-01T00:00:00Z"}, now=NOW)
        anchor = parse_instant("2026-01-01T00:00:00Z")
        assert schedule.kind == Every(interval=90_000, anchor=anchor)

    def test_at_is_parsed_as_an_instant(self) -> None:
        schedule = parse_schedule({"at": "2026-12-24T18:00:00Z"}, now=NOW)
        assert schedule.kind == At(instant=parse_instant("2026-12-24T18:00:00Z"))

    def test_all_schedule_fields_are_parsed_together(self) -> None:
        schedule = parse_schedule(
            {
                "cron": "@daily",
                "timezone": "Europe/Berlin",
                "starts_at": "2027-01-01T00:00:00+01:00",
                "ends_at": "2027-12-31T00:00:00Z",
                "jitter": "5m",
            },
            now=NOW,
        )
        assert schedule == Schedule(
            kind=Cron(expression="@daily"),
            timezone="Europe/Berlin",
            starts_at=parse_instant("2026-12-31T23:00:00Z"),
            ends_at=parse_instant("2027-12-31T00:00:00Z"),
            jitter=300_000,
        )

    def test_null_is_the_default(self) -> None:
        data = {
            "cron": None,
            "every": "1h",
            "at": None,
            "anchor": None,
            "timezone": None,
            "starts_at": None,
            "ends_at": None,
            "jitter": None,
        }
        assert parse_schedule(data, now=NOW) == parse_schedule({"every": "1h"}, now=NOW)

    def test_response_only_fields_may_be_sent_back(self) -> None:
        data = {"every": "1h", "description": "Every hour"}
        assert parse_schedule(data, now=NOW) == parse_schedule({"every": "1h"}, now=NOW)


class TestRefusals:
    def test_exactly_one_kind_is_required(self) -> None:
        assert only_problem({}) == (
            "",
            "one_of",
            "needs exactly one of cron, oncalendar, every and at",
        )
        assert only_problem({"cron": "* * * * *", "every": "1h"}) == (
            "",
            "one_of",
            "needs exactly one of cron, oncalendar, every and at; found cron and every",
        )

    def test_the_whole_schedule_is_named_below_a_prefix(self) -> None:
        with pytest.raises(InvalidInput) as caught:
            parse_schedule({}, now=NOW)
        assert [p.field for p in caught.value.with_prefix("schedule").problems] == ["schedule"]

    def test_all_problems_are_reported_at_once(self) -> None:
        found = problems(
            {
                "cron": "75 25 * * *",
                "timezone": "Nowhere",
                "starts_at": "x",
                "ends_at": 5,
                "jitter": -1,
            }
        )
        assert sorted(field for field, _, _ in found) == [
            "cron",
            "cron",
            "ends_at",
            "jitter",
            "starts_at",
            "timezone",
        ]

    @pytest.mark.parametrize(
        ("name", "hint"),
        [
            ("crn", "did you mean cron?"),
            ("timezon", "did you mean timezone?"),
            ("Every", "did you mean every?"),
            ("start_at", "did you mean starts_at?"),
            (
                "colour",
                "valid fields are cron, oncalendar, every, at, "
                "timezone, anchor, starts_at, ends_at, jitter, "
                "calendar, when_closed, business_day, repeat",
            ),
        ],
    )
    def test_an_unknown_field_is_rejected_with_a_hint(self, name: str, hint: str) -> None:
        assert only_problem({"at": "2027-01-01T00:00:00Z", name: 1}) == (
            name,
            "unknown_field",
            f"is an unknown field; {hint}",
        )

    def test_an_unknown_field_is_not_excused_by_being_null(self) -> None:
        assert only_problem({"every": "1h", "start": None})[:2] == ("start", "unknown_field")

    def test_a_flood_of_unknown_fields_is_cut_short(self) -> None:
        data: dict[str, object] = {"x" * 10_000 + str(i): 1 for i in range(1_000)}
        data["every"] = "1h"
        found = problems(data)
        assert len(found) == 20
        assert all(len(field) <= 64 for field, _, _ in found)

    @pytest.mark.parametrize(
        ("name", "near"),
        [
            ("Europe/Berln", "Europe/Berlin"),
            ("europe/berlin", "Europe/Berlin"),
            ("Berlin", "Europe/Berlin"),
            ("new york", "America/New_York"),
            ("utc", "UTC"),
        ],
    )
    def test_an_unknown_zone_names_the_nearest(self, name: str, near: str) -> None:
        field, code, message = only_problem({"every": "1h", "timezone": name})
        assert (field, code) == ("timezone", "unknown_timezone")
        assert f"did you mean {near}" in message

    @pytest.mark.parametrize(
        ("name", "hint"),
        [
            ("GMT+2", "Always 2 h ahead of UTC is Etc/GMT-2, whose sign is reversed"),
            ("UTC+02:00", "Always 2 h ahead of UTC is Etc/GMT-2, whose sign is"),
            ("utc +2", "Always 2 h ahead of UTC is Etc/GMT-2, whose sign is"),
            ("+0200", "Always 2 h ahead of UTC is Etc/GMT-2, whose sign is"),
            ("UTC\u22123", "Always 3 h behind UTC is Etc/GMT+3, whose sign is"),
            ("UTC+14", "Always 14 h ahead of UTC is Etc/GMT-14, whose sign is"),
            ("GMT+5:30", "Always 5:30 h ahead of UTC is Asia/Kolkata or Asia/Colombo"),
            ("+05:45", "Always 5:45 h ahead of UTC is Asia/Kathmandu"),
            ("GMT-5:30", "No zone is always 5:30 h behind UTC"),
            ("UTC+15", "No zone is always 15 h ahead of UTC"),
            ("UTC+0", "Write UTC"),
            ("W. Europe Standard Time", "It is the Windows name for Europe/Berlin"),
            ("eastern standard time", "It is the Windows name for America/New_York"),
            ("PST", "did you mean America/Los_Angeles?"),
            ("EDT", "did you mean America/New_York?"),
            ("AEST", "did you mean Australia/Sydney or Australia/Brisbane?"),
            ("(UTC+01:00) Amsterdam, Berlin", "did you mean Europe/Amsterdam or Europe/Berlin?"),
            ("(UTC-05:00) Eastern Time (US & Canada)", "did you mean America/New_York?"),
            ("IST", "did you mean Asia/Kolkata or Asia/Jerusalem?"),
        ],
    )
    def test_a_common_misnomer_of_a_zone_gets_a_hint(self, name: str, hint: str) -> None:
        _, _, message = only_problem({"every": "1h", "timezone": name})
        assert hint in message

    @pytest.mark.parametrize("hours", [*range(-12, 0), *range(1, 15)])
    def test_the_zone_of_an_offset_has_that_offset(self, hours: int) -> None:
        _, _, message = only_problem({"every": "1h", "timezone": f"UTC{hours:+}"})
        zone = message.partition(" UTC is ")[2].partition(",")[0]
        noon = parse_schedule({"cron": "0 12 * * *", "timezone": zone}, now=NOW).next_after(NOW)
        assert noon is not None
        assert (noon // 3_600_000 + hours) % 24 == 12

    @pytest.mark.parametrize(
        "name",
        [
            "",
            "Europe",
            "localtime",
            "Factory",
            "../etc/passwd",
            "/etc/localtime",
            "x" * 10_000,
            "right/Europe/Berlin",
            "Europe/Berlin\0",
            "\ud800",
            "UTC+2",
        ],
    )
    def test_an_invalid_zone_is_rejected(self, name: str) -> None:
        field, code, _ = only_problem({"every": "1h", "timezone": name})
        assert (field, code) == ("timezone", "unknown_timezone")

    @table(
        ("data", "field", "code", "message"),
        {
            "a number is no cron expression": ({"cron": 5}, "cron", "invalid", "must be a string"),
            "a list is no cron expression": (
                {"cron": ["* * * * *"]},
                "cron",
                "invalid",
                "must be a string",
            ),
            "February has no 30th": (
                {"cron": "0 0 30 2 *"},
                "cron",
                "never_fires",
                "no date matches",
            ),
            "a reboot is not a time": ({"cron": "@reboot"}, "cron", "invalid", "names an event"),
            "an interval is at least a second": (
                {"every": "500ms"},
                "every",
                "out_of_range",
                "500ms is out of range; use 1s to 3653d",
            ),
            "an interval cannot be zero": (
                {"every": 0},
                "every",
                "out_of_range",
                "0s is out of range; use 1s to 3653d",
            ),
            "an interval is at most ten years": (
                {"every": "3654d"},
                "every",
                "out_of_range",
                "3654d is out of range; use 1s to 3653d",
            ),
            "a boolean is no duration": ({"every": True}, "every", "invalid", "number of seconds"),
            "an object is no duration": ({"every": {}}, "every", "invalid", "number of seconds"),
            "an unknown unit is refused": (
                {"every": "15 moments"},
                "every",
                "invalid",
                "number of seconds",
            ),
            "M could mean months": ({"every": "1M"}, "every", "invalid", "write 1m for minutes"),
            "jitter refuses a capital M too": (
                {"every": "1h", "jitter": "1M"},
                "jitter",
                "invalid",
                "write 1m for minutes",
            ),
            "an anchor is an instant": (
                {"every": "1h", "anchor": "soon"},
                "anchor",
                "invalid",
                "RFC 3339",
            ),
            "jitter is at most a day": (
                {"every": "1h", "jitter": "25h"},
                "jitter",
                "out_of_range",
                "1d1h is out of range; use 0s to 1d",
            ),
            "a time zone is a name": (
                {"every": "1h", "timezone": 5},
                "timezone",
                "invalid",
                "must be a string",
            ),
            "a time needs its zone": ({"at": "2026-12-24T18:00:00"}, "at", "invalid", "no offset"),
            "a timestamp is refused": ({"at": 1798135200}, "at", "invalid", "must be a string"),
            "a past time cannot be scheduled": (
                {"at": "2026-06-01T11:58:59Z"},
                "at",
                "in_the_past",
                "is in the past",
            ),
            "cron has no use for an anchor": (
                {"cron": "* * * * *", "anchor": "2026-06-01T11:58:59Z"},
                "anchor",
                "conflict",
                "applies only to every",
            ),
            "the end cannot precede the start": (
                {
                    "every": "1h",
                    "starts_at": "2027-01-01T00:00:00Z",
                    "ends_at": "2026-12-31T00:00:00Z",
                },
                "ends_at",
                "invalid",
                "is before starts_at, 2027-01-01T00:00:00Z",
            ),
            "a one-off time lies after the end": (
                {"at": "2027-01-01T00:00:00Z", "ends_at": "2026-12-31T00:00:00Z"},
                "at",
                "never_fires",
                "between starts_at and ends_at",
            ),
            "no time lies between start and end": (
                {
                    "cron": "0 0 5 * *",
                    "starts_at": "2027-01-01T00:00:00Z",
                    "ends_at": "2027-01-04T23:59:59Z",
                },
                "cron",
                "never_fires",
                "between starts_at and ends_at",
            ),
            "the clocks skip every matching time": (
                {"cron": "*/30 2 * 3 SUNL", "timezone": "Europe/Berlin"},
                "cron",
                "never_fires",
                "within 50 years",
            ),
        },
    )
    def test_an_invalid_field_is_reported_with_its_code_and_message(
        self, data: dict[str, object], field: str, code: str, message: str
    ) -> None:
        found_field, found_code, found_message = only_problem(data)
        assert (found_field, found_code) == (field, code)
        assert message in found_message

    @pytest.mark.parametrize("data", [None, "every 5 minutes", 5, ["every"]])
    def test_a_schedule_must_be_an_object(self, data: Any) -> None:
        field, _, message = only_problem(data)
        assert (field, message) == ("", 'must be an object such as {"every": "15m"}')

    def test_an_end_that_has_passed_is_no_mistake(self) -> None:
        parse_schedule({"cron": "@daily", "ends_at": "2026-01-01T00:00:00Z"}, now=NOW)

    def test_a_start_and_an_end_at_the_same_instant_are_fine(self) -> None:
        moment = "2027-01-01T00:00:00Z"
        schedule = parse_schedule(
            {"cron": "@daily", "starts_at": moment, "ends_at": moment}, now=NOW
        )
        assert schedule.preview(NOW, 5) == [parse_instant(moment)]


class TestOtherSchedulers:
    @pytest.mark.parametrize(
        ("expression", "message"),
        [
            ("0 10 * * ? *", "is written for AWS: write 0 10 * * *"),
            ("rate(5 minutes)", 'is written for AWS: write {"every": "5m"}'),
            (
                "0 0 9 ? * 2-6",
                "means different things to other schedulers: for Quartz write 0 9 * * MON-FRI "
                "(next at 2026-06-02 09:00 CEST); for Spring write 0 9 * * TUE-SAT "
                "(next at 2026-06-02 09:00 CEST)",
            ),
            (
                "0 0 9 L-3 JAN,JUL ? 2150",
                'is written for Quartz: write {"oncalendar": "*-01,07~4 09:00", "starts_at"',
            ),
            (
                "0 0 9 30W * ?",
                "is written for Quartz or Spring, with no exact translation here: the weekday "
                "nearest to day 30 is ambiguous in a shorter month; closest is 0 9 30 * *",
            ),
            ("0 0 9 30 2 ?", "is written for Quartz or Spring, and would never run: no date"),
            ("0 9 * * MON, WED", "has a space within a field: write 0 9 * * MON,WED"),
            ("0 9 * * MON - FRI", "has a space within a field: write 0 9 * * MON-FRI"),
            ("70 * * * *", "minute: 70 is invalid; use 0-59"),
        ],
    )
    def test_the_message_says_what_to_write(self, expression: str, message: str) -> None:
        found = only_problem({"cron": expression, "timezone": "Europe/Berlin"})
        assert found[:2] == ("cron", "invalid")
        assert found[2].startswith(message)

    def test_years_that_have_passed_are_reported(self) -> None:
        _, _, message = only_problem({"cron": "0 0 9 1 1 ? 2020"})
        assert message.endswith(
            '"ends_at": "2020-12-31T23:59:59+00:00"} (all its runs have passed)'
        )

    def test_the_next_fire_of_a_reading_lies_in_its_years(self) -> None:
        _, _, message = only_problem({"cron": "0 0 9 * * 2 2028"})
        assert "2028-12-31" in message
        assert "(next at 2028-01-03 09:00 UTC)" in message  # a Monday
        assert "(next at 2028-01-04 09:00 UTC)" in message


class TestAtGrace:
    def test_an_instant_just_past_is_accepted(self) -> None:
        assert parse_schedule({"at": "2026-06-01T11:59:00Z"}, now=NOW)

    def test_the_grace_can_be_set(self) -> None:
        data = {"at": "2026-06-01T11:00:00Z"}
        assert parse_schedule(data, now=NOW, at_grace=3_600_000)
        assert only_problem(data, at_grace=3_599_999)[1] == "in_the_past"


class TestEdits:
    def test_the_anchor_is_kept(self) -> None:
        before = parse_schedule({"every": "15m"}, now=NOW - 1_000_000)
        after = parse_schedule({"every": "20m"}, now=NOW, previous=before)
        assert after.kind == Every(interval=1_200_000, anchor=NOW - 1_000_000)

    def test_the_anchor_can_be_changed(self) -> None:
        before = parse_schedule({"every": "15m"}, now=NOW - 1_000_000)
        data = {"every": "15m", "anchor": "2026-06-01T00:00:00Z"}
        after = parse_schedule(data, now=NOW, previous=before)
        assert after.kind == Every(interval=900_000, anchor=parse_instant("2026-06-01T00:00:00Z"))

    def test_another_kind_has_no_anchor_to_keep(self) -> None:
        before = parse_schedule({"cron": "@daily"}, now=NOW - 1_000_000)
        after = parse_schedule({"every": "15m"}, now=NOW, previous=before)
        assert after.kind == Every(interval=900_000, anchor=NOW)

    def test_an_instant_that_has_passed_may_stay_but_not_be_chosen(self) -> None:
        passed = {"at": "2026-05-01T00:00:00Z"}
        before = Schedule(kind=At(instant=parse_instant("2026-05-01T00:00:00Z")))
        assert parse_schedule(passed, now=NOW, previous=before) == before
        other = {"at": "2026-05-01T00:00:01Z"}
        assert only_problem(other, previous=before)[1] == "in_the_past"


class TestJson:
    def test_every_default_is_written_out(self) -> None:
        assert parse_schedule({"cron": "0 2 * * *"}, now=NOW).to_json() == {
            "cron": "0 2 * * *",
            "timezone": "UTC",
            "starts_at": None,
            "ends_at": None,
            "jitter": "0s",
        }
        assert parse_schedule({"every": 5400, "jitter": 1.5}, now=NOW).to_json() == {
            "every": "1h30m",
            "anchor": "2026-06-01T12:00:00Z",
            "timezone": "UTC",
            "starts_at": None,
            "ends_at": None,
            "jitter": "1s500ms",
        }
        assert parse_schedule({"at": "2026-12-24T19:00:00+01:00"}, now=NOW).to_json() == {
            "at": "2026-12-24T18:00:00Z",
            "timezone": "UTC",
            "starts_at": None,
            "ends_at": None,
            "jitter": "0s",
        }

    def test_a_response_can_be_sent_back(self) -> None:
        schedule = parse_schedule({"every": "1h", "starts_at": "2027-01-01T00:00:00Z"}, now=NOW)
        assert parse_schedule(schedule.to_json(), now=NOW + 1_000) == schedule

    def test_the_store_reads_what_no_longer_passes_the_checks(self) -> None:
        schedule = Schedule(kind=At(instant=0), starts_at=5, ends_at=1)
        assert schedule_from_json(schedule.to_json()) == schedule

    def test_an_unknown_stored_zone_asks_for_a_tzdata_update(self) -> None:
        schedule = Schedule(kind=Cron(expression="@daily"), timezone="Moon/Tranquility")
        with pytest.raises(ValueError, match="update the tzdata package"):
            schedule.next_after(NOW)


@pytest.mark.parametrize(
    ("pasted", "told"),
    [
        ('"0 9 * * *"', "has quotes in it: write 0 9 * * *"),
        ("0 9 * * 1\u20135", "has a dash instead of a hyphen: write 0 9 * * 1-5"),
        ("0 9 * June Monday-Friday", "takes names of three letters: write 0 9 * JUN MON-FRI"),
        ("0 9 * * * /opt/backup.sh", "has a command after the schedule: write 0 9 * * *"),
        ("0 9 * * 1 root backup --all", "has a command after the schedule: write 0 9 * * 1"),
        ("@daily ./backup", "has a command after the schedule: write @daily"),
        ("0 0 9 * * mno", "day-of-week: MNO is invalid; use 0-7 or SUN-SAT"),
    ],
)
def test_a_pasted_expression_gets_its_correction(pasted: str, told: str) -> None:
    with pytest.raises(InvalidInput) as refused:
        parse_schedule({"cron": pasted}, now=0)
    assert [one.message for one in refused.value.problems] == [told]
