"""Which tests `make test` leaves to `make test-slow`, and the CPU time that each may use."""

from collections.abc import Set

SLOW_FOLDERS = {"chaos", "e2e", "growth", "project"}
"""These test a whole installation, its growth, or the project's tools."""

FAST_NEEDS = {"chromium", "curl", "git", "linux", "openssl", "postgres", "python39", "ui"}
"""All that `make test` installs or requires."""

STORE_FOLDERS = {"postgres": "store/", "replicated": "store/replicated/"}
"""Elsewhere, a case on one of these stores repeats one on SQLite."""

STATIC = "static checks"
COLLECTION = "collection"

BUDGETS = {
    "fast": {
        COLLECTION: 58,
        STATIC: 119,
        "api": 294,
        "chaos": 16,
        "cli": 84,
        "e2e": 27,
        "growth": 5,
        "integration": 124,
        "project": 4,
        "property": 28,
        "simulation": 114,
        "store": 160,
        "unit": 158,
    },
    "slow": {
        COLLECTION: 41,
        "api": 557,
        "chaos": 305,
        "cli": 163,
        "e2e": 723,
        "growth": 242,
        "integration": 339,
        "project": 180,
        "property": 35,
        "simulation": 859,
        "store": 416,
        "unit": 75,
    },
}
"""CPU seconds by tier and folder: those measured in a new checkout, plus a tenth."""


def folder_of(test_id: str) -> str:
    """Return the name of the folder in ``tests`` that holds a test."""
    return test_id.partition("::")[0].removeprefix("tests/").partition("/")[0]


def tier_of(test_id: str, *, markers: Set[str], needs: Set[str], parameters: Set[str]) -> str:
    """Return ``fast`` for a test of `make test`, and ``slow`` for one of `make test-slow`."""
    path = test_id.removeprefix("tests/")
    stores = parameters & STORE_FOLDERS.keys()
    is_slow = (
        markers & {"slow", "alone"}
        or needs - FAST_NEEDS
        or not all(path.startswith(STORE_FOLDERS[store]) for store in stores)
        or (folder_of(path) in SLOW_FOLDERS and "smoke" not in markers)
    )
    return "slow" if is_slow else "fast"
