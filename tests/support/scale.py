"""How far the tests search. CI takes a sample of what `make test-all` runs.

``TOCSIN_TEST_SCALE`` multiplies the examples and seeds of both.
"""

import os
import zlib
from collections.abc import Iterable
from typing import Any

import pytest
from hypothesis import HealthCheck, settings

SCALE = float(os.environ.get("TOCSIN_TEST_SCALE", "1"))

exhaustive = False
"""Whether pytest was given ``--exhaustive``; set before any test module is imported."""


def scaled(count: int) -> int:
    """How many random cases one test tries: ``count`` in `make test-all`, otherwise a third."""
    return max(1, round(count * SCALE / (1 if exhaustive else 3)))


def examples(count: int, **others: object) -> settings:
    """Settings for ``scaled(count)`` examples; time is bounded by their number alone."""
    return settings(
        max_examples=scaled(count),
        deadline=None,
        suppress_health_check=[HealthCheck.too_slow, HealthCheck.data_too_large],
        **others,  # type: ignore[arg-type]
    )


def seeds(count: int, *, first: int = 0, step: int = 1, one_in: int = 4) -> list[Any]:
    """Return ``count`` seeds as parameters, of which CI runs the first ``count / one_in``.

    ``TOCSIN_TEST_SEED`` selects a single one instead.
    """
    if chosen := os.environ.get("TOCSIN_TEST_SEED"):
        return [int(chosen)]
    every = range(first, first + max(1, round(count * SCALE)), step)
    return sampled(every, *every[: max(1, len(every) // one_in)])


def is_in_sample(name: str, one_in: int) -> bool:
    """Whether a case is among those that CI runs. Other cases do not affect that."""
    return zlib.crc32(name.encode()) % one_in == 0


def sampled(values: Iterable[Any], *default: Any) -> list[Any]:
    """Return parameters of which CI runs ``default``, and `make test-all` all."""
    return [
        pytest.param(one, marks=() if one in default else pytest.mark.exhaustive) for one in values
    ]
