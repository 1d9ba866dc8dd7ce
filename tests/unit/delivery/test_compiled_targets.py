"""The cache of compiled targets counts the memory that a decoded body takes."""

import pytest

from tests.support.build import SECOND, every, job
from tocsin.delivery.compose import RequestComposer
from tocsin.domain.targets.http import BodyKind, HttpTarget


@pytest.mark.parametrize(("items", "is_cached"), [(10, True), (85_000, False)])
def test_a_body_of_many_values_is_not_kept_after_its_call(items, is_cached):
    frequent = job("frequent", every(SECOND))
    target = HttpTarget(url="https://example.com/", body_kind=BodyKind.JSON, body=[[]] * items)
    composer = RequestComposer(None)
    assert (composer.compile(frequent, target) is composer.compile(frequent, target)) == is_cached
