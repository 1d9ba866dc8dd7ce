"""Timeouts for many requests, grouped so that they need few event loop timers."""

import asyncio
from itertools import islice
from typing import Protocol

_PER_SECOND = 50
_LOOK_BACK = 16


class HasDeadline(Protocol):
    """An object with a deadline."""

    def expire(self) -> None:
        """Handle a timeout."""


class DeadlineTimers:
    """Calls ``expire`` on objects when their deadline passes, at most 20 ms late.

    An event loop timer costs 2 to 3 µs and rarely fires, so deadlines within 20 ms share a timer.
    """

    __slots__ = ("_slots",)

    def __init__(self) -> None:
        self._slots: dict[int, tuple[set[HasDeadline], asyncio.TimerHandle]] = {}

    def add(self, deadline: float, target: HasDeadline) -> set[HasDeadline]:
        """Schedule a call of ``target.expire()`` at ``deadline`` (event loop time).

        To cancel the call, remove ``target`` from the returned set.
        """
        slot = int(deadline * _PER_SECOND) + 1
        entry = self._slots.get(slot)
        if entry is None:
            self._cancel_unused_timers()
            timer = asyncio.get_running_loop().call_at(slot / _PER_SECOND, self._expire_slot, slot)
            entry = self._slots[slot] = (set(), timer)
        due = entry[0]
        due.add(target)
        return due

    def _cancel_unused_timers(self) -> None:
        """Cancel recent timers with no deadlines left, since extra timers slow the event loop."""
        for slot, (due, timer) in list(islice(reversed(self._slots.items()), _LOOK_BACK)):
            if not due:
                timer.cancel()
                del self._slots[slot]

    def close(self) -> None:
        """Cancel all timers."""
        for _, timer in self._slots.values():
            timer.cancel()
        self._slots.clear()

    def _expire_slot(self, slot: int) -> None:
        due, _ = self._slots.pop(slot)
        while due:
            due.pop().expire()
