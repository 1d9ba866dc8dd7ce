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
        STATIC: 150,
        COLLECTION: 90,
        "aged": 10,
        "api": 330,
        "channels": 25,
        "chaos": 20,
        "cli": 80,
        "client": 20,
        "compat": 20,
        "conformance": 145,
        "credentials": 10,
        "e2e": 20,
        "manual": 5,
        "postgres": 55,
        "project": 5,
        "property": 30,
        "queues": 10,
        "released": 20,
        "reliability": 5,
        "replicated": 15,
        "security": 65,
        "simulation": 195,
        "standalone": 30,
        "unit": 85,
        "watchers": 5,
    },
    "slow": {
        COLLECTION: 60,
        "aged": 120,
        "api": 280,
        "bench": 10,
        "chaos": 220,
        "cli": 30,
        "client": 20,
        "conformance": 90,
        "containers": 10,
        "credentials": 10,
        "deploy": 20,
        "e2e": 330,
        "inputs": 70,
        "manual": 60,
        "peers": 10,
        "postgres": 70,
        "project": 30,
        "property": 30,
        "queues": 20,
        "released": 10,
        "reliability": 10,
        "replicated": 40,
        "security": 40,
        "simulation": 230,
        "standalone": 10,
        "suite": 30,
        "unit": 10,
        "watchers": 20,
    },
}
"""CPU seconds by tier and folder, in a new checkout."""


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
