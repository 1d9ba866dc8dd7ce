"""What an exception means for a run inside a Celery task. Celery is never imported from here."""

import sys
from typing import Any


class CeleryAttempt:
    """One call of a monitored function during an attempt of a task."""

    def __init__(self, task: Any, monitor: str) -> None:
        self._task, self._retries = task, task.request.retries
        self._exceptions = sys.modules["celery.exceptions"]
        calls: dict[str, int] = vars(task.request).setdefault("_tocsin_calls", {})
        calls[monitor] = number = calls.get(monitor, 0) + 1
        self.run_id = str(task.request.id)[:90] + (f"-{number}" if number > 1 else "")
        """The same in each attempt of the task, and different for each call within one."""

    @classmethod
    def find(cls, monitor: str) -> "CeleryAttempt | None":
        """Return the attempt if this thread runs a task for a worker."""
        state = sys.modules.get("celery._state")
        task = state and state.get_current_task()
        if task is None or task.request.called_directly or not task.request.id:
            return None
        return cls(task, monitor)

    def is_ignored(self, error: BaseException) -> bool:
        """Whether the task has chosen to end without a result."""
        return isinstance(error, self._exceptions.Ignore)

    def will_retry(self, error: BaseException) -> bool:
        """Whether Celery runs the task again after this error."""
        task, exceptions = self._task, self._exceptions
        if isinstance(error, exceptions.Retry):
            return True
        # Celery applies `autoretry_for` outside the function, after the end has been reported.
        retried = tuple(getattr(task, "autoretry_for", ()))
        excluded = tuple(getattr(task, "dont_autoretry_for", ()))
        if not isinstance(error, retried) or isinstance(error, excluded):
            return isinstance(error, exceptions.Reject) and bool(error.requeue)
        limit = getattr(task, "retry_kwargs", {}).get("max_retries")
        limit = getattr(task, "override_max_retries", task.max_retries if limit is None else limit)
        return limit is None or self._retries < limit
