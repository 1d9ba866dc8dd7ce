"""The examples of docs/usage/schedules.md, computed."""

import json
import re
from pathlib import Path

import pytest

from tocsin.domain.instant import parse_instant
from tocsin.domain.schedule import parse_schedule

PAGE = (Path(__file__).parents[3] / "docs/usage/schedules.md").read_text()
JSON = "".join(re.findall(r"```json\n(.*?)```", PAGE, re.DOTALL)).splitlines()
EXAMPLES = re.findall(r"```text\n(\{.*?\})\n(.*?)```", PAGE, re.DOTALL)
CHANGES = re.findall(r"^\| `([^`]+)` \| (.*) \| (.* CES?T) \|$", PAGE, re.MULTILINE)
WORDS = re.findall(r"^\| `([^`]+)` \| ((?:At|Every|Once) .*) \|$", PAGE, re.MULTILINE)


def test_the_page_has_examples() -> None:
    assert (len(JSON), len(EXAMPLES), len(CHANGES), len(WORDS)) == (4, 1, 2, 7)


@pytest.mark.parametrize("written", JSON)
def test_documented_schedules_are_accepted(written: str) -> None:
    parse_schedule(json.loads(written), now=0)


@pytest.mark.parametrize(("written", "listed"), EXAMPLES)
def test_documented_fire_times_are_correct(written: str, listed: str) -> None:
    schedule = parse_schedule(json.loads(written), now=0)
    expected = listed.split()
    fires = schedule.preview_local(parse_instant(expected[0]) - 1, len(expected))
    assert [fire.local for fire in fires] == expected


@pytest.mark.parametrize(("expression", "words"), WORDS)
def test_documented_descriptions_are_correct(expression: str, words: str) -> None:
    assert parse_schedule({"cron": expression}, now=0).describe() == f"{words}, UTC"


@pytest.mark.parametrize(("expression", "spring", "autumn"), CHANGES)
def test_documented_clock_changes_are_correct(expression: str, spring: str, autumn: str) -> None:
    schedule = parse_schedule({"cron": expression, "timezone": "Europe/Berlin"}, now=0)
    names = {"+01:00": "CET", "+02:00": "CEST"}
    for day, listed in (("2026-03-29", spring), ("2026-10-25", autumn)):
        fires = [
            f"{fire.local[11:16]} {names[fire.local[-6:]]}"
            for fire in schedule.preview_local(parse_instant(f"{day}T00:00:00+02:00"), 20)
            if f"{day}T02:00" <= fire.local[:16] <= f"{day}T03:00"
        ]
        assert (", ".join(fires) or "none") == listed
