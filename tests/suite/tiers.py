"""Which tests `make test` leaves to `make test-slow`, and the CPU time that each may use."""

from collections.abc import Set

SLOW_FOLDERS = {
    *("aged", "bench", "chaos", "containers", "deploy", "e2e", "hosts", "inputs", "manual"),
    *("project", "suite"),
}
"""These test a whole installation, its growth, or the project's tools."""

FAST_NEEDS = {"chromium", "curl", "git", "linux", "openssl", "postgres", "python39", "ui"}
"""All that `make test` installs or requires."""

STORE_FOLDERS = {"postgres": {"conformance", "postgres"}, "replicated": {"replicated"}}
"""Elsewhere, a case on one of these stores repeats one on SQLite."""

STATIC = "static checks"
COLLECTION = "collection"

BUDGETS = {
    "fast": {
        STATIC: 119,
        COLLECTION: 58,
        "aged": 5,
        "api": 275,
        "channels": 18,
        "chaos": 16,
        "cli": 84,
        "client": 22,
        "compat": 13,
        "conformance": 115,
        "credentials": 4,
        "e2e": 27,
        "manual": 2,
        "postgres": 36,
        "project": 2,
        "property": 28,
        "queues": 5,
        "released": 19,
        "reliability": 6,
        "replicated": 9,
        "security": 27,
        "simulation": 114,
        "standalone": 46,
        "unit": 140,
        "watchers": 1,
    },
    "slow": {
        COLLECTION: 41,
        "aged": 157,
        "api": 515,
        "bench": 2,
        "channels": 14,
        "chaos": 305,
        "cli": 163,
        "client": 111,
        "compat": 6,
        "conformance": 275,
        "containers": 4,
        "credentials": 35,
        "deploy": 31,
        "e2e": 723,
        "inputs": 85,
        "manual": 77,
        "peers": 5,
        "postgres": 104,
        "project": 30,
        "property": 35,
        "queues": 17,
        "released": 62,
        "reliability": 36,
        "replicated": 37,
        "security": 81,
        "simulation": 859,
        "standalone": 18,
        "suite": 36,
        "unit": 61,
        "watchers": 10,
    },
}
"""CPU seconds by tier and folder: those measured in a new checkout, plus a tenth."""


def folder_of(test_id: str) -> str:
    """Return the name of the folder in ``tests`` that holds a test."""
    return test_id.partition("::")[0].removeprefix("tests/").partition("/")[0]


def tier_of(folder: str, *, markers: Set[str], needs: Set[str], parameters: Set[str]) -> str:
    """Return ``fast`` for a test of `make test`, and ``slow`` for one of `make test-slow`."""
    is_slow = (
        markers & {"slow", "alone"}
        or needs - FAST_NEEDS
        or any(store in parameters and folder not in own for store, own in STORE_FOLDERS.items())
        or (folder in SLOW_FOLDERS and "smoke" not in markers)
    )
    return "slow" if is_slow else "fast"
