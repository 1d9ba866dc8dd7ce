"""Marks that repeat API tests on PostgreSQL, in `make test-all`."""

import pytest

from tests.support.scale import sampled

ON_EACH_DATABASE = [
    pytest.mark.usefixtures("store"),
    pytest.mark.parametrize("store", sampled(["sqlite", "postgres"], "sqlite"), indirect=True),
]
