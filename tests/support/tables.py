"""Tables of cases whose rows have names."""

import pytest


def table(columns, rows):
    """Run a test for each row of a dict, whose key says why the row's result is right."""
    return pytest.mark.parametrize(columns, rows.values(), ids=list(rows))
