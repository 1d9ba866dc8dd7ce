"""The store's own search for cycles among jobs."""

from contextlib import nullcontext

import pytest

from tests.support.build import job, timer
from tests.support.store.drive import add, change
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.errors import InvalidInput


def parents(names):
    return tuple(Parent(name=name) for name in names)


@pytest.mark.parametrize(("gained", "is_cycle"), [("b", True), ("xd", True), ("x", False)])
async def test_no_descendant_can_become_a_parent(store, gained, is_cycle):
    await add(store, root := job("a"), job("x"))
    for name, after in {"b": "a", "c": "xb", "d": "c"}.items():
        await add(store, job(name, after=parents(after)))

    with pytest.raises(InvalidInput) if is_cycle else nullcontext():
        await change(store, root, timer=timer(root), after=parents(gained))
