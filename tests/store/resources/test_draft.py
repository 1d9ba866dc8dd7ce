"""A plan's draft imitates the constraints of each SQL store."""

import pytest

from tests.api.resources.plans import apply_random_files


@pytest.mark.slow(except_for=["sqlite"])
async def test_applying_does_exactly_what_was_planned(store):
    await apply_random_files(store, seed=100)
