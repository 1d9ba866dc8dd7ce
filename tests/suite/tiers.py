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
        "aged": 10,
        "api": 256,
        "channels": 19,
        "chaos": 11,
        "cli": 70,
        "client": 15,
        "compat": 10,
        "conformance": 146,
        "credentials": 13,
        "e2e": 24,
        "manual": 2,
        "postgres": 37,
        "project": 2,
        "property": 22,
        "queues": 10,
        "released": 15,
        "reliability": 7,
        "replicated": 11,
        "security": 33,
        "simulation": 128,
        "standalone": 17,
        "unit": 116,
        "watchers": 1,
    },
    "slow": {
        COLLECTION: 24,
        "aged": 109,
        "api": 289,
        "bench": 2,
        "channels": 7,
        "chaos": 241,
        "cli": 80,
        "client": 80,
        "compat": 3,
        "conformance": 275,
        "containers": 4,
        "credentials": 15,
        "deploy": 24,
        "e2e": 500,
        "inputs": 71,
        "manual": 60,
        "peers": 9,
        "postgres": 88,
        "project": 33,
        "property": 42,
        "queues": 19,
        "released": 47,
        "reliability": 28,
        "replicated": 30,
        "security": 52,
        "simulation": 540,
        "standalone": 19,
        "suite": 41,
        "unit": 42,
        "watchers": 11,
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
