"""The in-process API, for the tests that need no node."""

from tests.api.conftest import api, store

__all__ = ["api", "store"]
