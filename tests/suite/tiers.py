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
        STATIC: 135,
        COLLECTION: 60,
        "aged": 10,
        "api": 285,
        "channels": 20,
        "chaos": 15,
        "cli": 85,
        "client": 15,
        "compat": 10,
        "conformance": 140,
        "credentials": 10,
        "e2e": 25,
        "manual": 5,
        "postgres": 40,
        "project": 5,
        "property": 30,
        "queues": 10,
        "released": 15,
        "reliability": 10,
        "replicated": 15,
        "security": 40,
        "simulation": 165,
        "standalone": 25,
        "unit": 125,
        "watchers": 5,
    },
    "slow": {
        COLLECTION: 25,
        "aged": 90,
        "api": 215,
        "bench": 5,
        "channels": 5,
        "chaos": 200,
        "cli": 50,
        "client": 40,
        "compat": 5,
        "conformance": 140,
        "containers": 5,
        "credentials": 10,
        "deploy": 20,
        "e2e": 400,
        "inputs": 50,
        "manual": 45,
        "peers": 5,
        "postgres": 75,
        "project": 20,
        "property": 30,
        "queues": 20,
        "released": 40,
        "reliability": 25,
        "replicated": 25,
        "security": 40,
        "simulation": 310,
        "standalone": 20,
        "suite": 25,
        "unit": 50,
        "watchers": 10,
    },
}
"""CPU seconds by tier and folder, in a new checkout. The sums fill 12 and 18 minutes."""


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
