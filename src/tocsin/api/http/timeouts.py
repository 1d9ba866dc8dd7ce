"""A cheaper ``asyncio.timeout`` for many concurrent requests with the same time limit."""

import asyncio
from typing import Any


class SharedTimeout:
    """A context manager that raises ``TimeoutError`` if its block takes too long.

    All tasks that use it share one event loop timer. A task must not nest these blocks.
    """

    def __init__(self, seconds: float) -> None:
        self._seconds = seconds
        self._until: dict[asyncio.Task[Any], float] = {}
        """The deadline of each task, earliest first."""
        self._timer: asyncio.TimerHandle | None = None
        self._loop: asyncio.AbstractEventLoop | None = None
        """The timer's event loop, cached for speed."""

    def __enter__(self) -> None:
        """Start the current task's timeout."""
        task = _require_current_task(self._loop)
        loop = task.get_loop()
        until = self._until[task] = loop.time() + self._seconds
        if self._timer is None:
            self._loop, self._timer = loop, loop.call_at(until, self._cancel_expired_tasks, until)

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        """Clear the timeout; raise ``TimeoutError`` if it expired."""
        task = _require_current_task(self._loop)
        expired = self._until.pop(task, None) is None
        if not self._until and self._timer is not None:
            self._timer.cancel()
            self._loop = self._timer = None
        if expired and not task.uncancel() and kind is asyncio.CancelledError:
            raise TimeoutError

    def _cancel_expired_tasks(self, due: float) -> None:
        loop = asyncio.get_running_loop()
        due = max(due, loop.time())
        for task, until in list(self._until.items()):
            if until > due:
                self._timer = loop.call_at(until, self._cancel_expired_tasks, until)
                return
            del self._until[task]
            task.cancel()
        self._loop = self._timer = None


def _require_current_task(loop: asyncio.AbstractEventLoop | None) -> asyncio.Task[Any]:
    task = asyncio.current_task(loop)
    if task is None:
        raise RuntimeError("a deadline needs a task")
    return task
