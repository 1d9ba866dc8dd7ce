"""How long the randomised tests search: ``TOCSIN_TEST_SCALE`` multiplies their examples."""

import os
from collections.abc import Iterable
from typing import Any

import pytest
from hypothesis import HealthCheck, settings

SCALE = float(os.environ.get("TOCSIN_TEST_SCALE", "1"))


def examples(count: int, **others: object) -> settings:
    """Settings for ``count`` examples, times the scale; time is bounded by their number alone."""
    return settings(
        max_examples=max(1, round(count * SCALE)),
        deadline=None,
        suppress_health_check=[HealthCheck.too_slow, HealthCheck.data_too_large],
        **others,  # type: ignore[arg-type]
    )


def sampled(values: Iterable[Any], *default: Any) -> list[Any]:
    """Return parameters of which `make test` runs ``default``, and `make test-all` all."""
    return [
        pytest.param(one, marks=() if one in default else pytest.mark.exhaustive) for one in values
    ]
