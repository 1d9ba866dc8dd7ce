"""The order in which unfinished operations are continued."""

import pytest

from tocsin.cluster.bus import Bus
from tocsin.domain.errors import StoreCorrupt
from tocsin.engine.maintenance.operations import OperationResumer
from tocsin.store.port.operations import Operation, OperationKind


class Steps:
    """The steps that are left by subject, whose first letter is its namespace."""

    def __init__(self, kind=OperationKind.FOLLOWER_START, **left):
        self.kind, self.left, self.taken, self.now = kind, left, [], 10**12
        self.resumer = OperationResumer(
            store=self, now=lambda: self.now, bus=Bus(), wake=lambda: None
        )

    async def list_operations(self):
        return [
            Operation(self.kind, name, name[0], str(left))
            for name, left in self.left.items()
            if left
        ]

    async def continue_operation(self, operation, *, now):
        self.taken.append(operation.subject)
        if operation.subject == "broken":
            raise StoreCorrupt("unreadable")
        self.left[operation.subject] -= 1
        return ()


async def test_namespaces_take_turns_however_many_operations_they_have():
    steps = Steps(a1=2, a2=2, a3=1, b=3)
    await steps.resumer.step(0)
    assert steps.taken == ["a1", "b", "a2", "b", "a3", "b", "a1", "a2"]


async def test_a_failing_operation_holds_up_no_other_and_is_tried_again():
    steps = Steps(broken=1, b=2)
    for _ in range(2):
        with pytest.raises(StoreCorrupt):
            await steps.resumer.step(0)
        steps.now += 1_000
    assert steps.taken == ["broken", "b", "b", "broken"]


async def test_an_operation_is_left_to_its_request_while_that_advances():
    steps = Steps(OperationKind.JOB_CHANGE)
    for left, expected in ((3, []), (2, []), (2, ["a", "a"])):
        steps.left["a"] = left
        steps.now += 1_000
        await steps.resumer.step(0)
        assert steps.taken == expected
