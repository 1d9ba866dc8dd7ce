"""Which edition of the time zone database is used."""

import tracemalloc
from datetime import datetime
from pathlib import Path

import pytest

from tests.support.tables import table
from tocsin.domain.schedule.zone_rules import (
    ZoneRules,
    find_tzdata_version,
    local_rules,
    newest_rules,
    system_rules,
    tzdata_path,
)

NEXT_CHRISTMAS = 1_798_225_200
"""25 December 2026, 19:00 UTC."""


def edition(place: Path, version: str, zone: str, *, file: str = "tzdata.zi") -> str:
    """A directory as systems have it, in which ``Test/Zone`` is what another zone is."""
    (place / "Test").mkdir(parents=True)
    (place / "Test/Zone").write_bytes(local_rules().read_tzif(zone))
    if version:
        (place / file).write_text(f"# version {version}\n# more\n")
    return str(place)


@table(
    ("system", "installed", "pinned", "wins"),
    {
        "the package is newer": ("2025b", "2026f", False, "2026f"),
        "the system is newer": ("2026g", "2026f", False, "2026g"),
        "a tie goes to the system": ("2026f", "2026f", False, "2026f"),
        "an unknown edition counts as older": ("", "2026f", False, "2026f"),
        "a pin overrides a newer edition": ("2025b", "2026f", True, "2025b"),
    },
)
def test_the_newer_edition_wins(
    tmp_path: Path, system: str, installed: str, pinned: bool, wins: str
) -> None:
    places = [str(tmp_path / "absent"), edition(tmp_path / "system", system, "Asia/Tokyo")]
    ours = edition(tmp_path / "package", installed, "Europe/Berlin")
    rules = newest_rules(places, ours, pinned=pinned)
    assert rules.version == wins
    (tmp_path / "package/Only").write_bytes(rules.read_tzif("Test/Zone"))
    assert rules.load_zone("Only"), "what only one of them knows is known"
    hours = datetime.fromtimestamp(NEXT_CHRISTMAS, rules.load_zone("Test/Zone")).utcoffset()
    assert hours is not None
    by_package = wins == installed and wins != system
    assert hours.total_seconds() == 3_600 * (1 if by_package else 9)


def test_the_system_version_is_also_read_from_an_alternative_file(tmp_path: Path) -> None:
    place = edition(tmp_path / "system", "2027a", "Asia/Tokyo", file="+VERSION")
    assert newest_rules([place], str(tmp_path)).version == "2027a"


def test_the_package_that_is_installed_is_not_hidden_by_an_older_system() -> None:
    assert find_tzdata_version([tzdata_path()]), "it says which one it is"
    assert local_rules().version == max(
        find_tzdata_version([tzdata_path()]), system_rules().version
    )


def test_an_edition_comes_back_whole_from_its_text() -> None:
    rules = local_rules()
    again = ZoneRules.unpack(rules.version, rules.packed)
    assert again.names() == rules.names()
    for name in ("Europe/Berlin", "America/Vancouver", "UTC"):
        assert again.read_tzif(name) == rules.read_tzif(name)


@pytest.mark.parametrize("name", ["../../../etc/passwd", "/etc/passwd", "Europe", "No/Where", ""])
def test_files_that_are_not_zones_are_not_read(name: str) -> None:
    with pytest.raises(KeyError):
        local_rules().read_tzif(name)


@pytest.mark.slow
def test_packing_the_rules_takes_little_memory() -> None:
    rules = ZoneRules.unpack("2026a", system_rules().packed)
    tracemalloc.start()
    try:
        assert len(rules.packed) > 50_000
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < 1_500_000
