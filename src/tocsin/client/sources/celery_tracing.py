"""What a marked task does while it runs: its retry, and the tasks that continue its run.

This runs in the pool, which may be another process than the one that reports. Each message is
marked anew, because Celery 5.2 and the tracers of Sentry and Datadog lose a retry's headers.
"""

import time
from collections.abc import Callable, Iterator, Mapping
from contextvars import ContextVar
from dataclasses import dataclass, field
from datetime import datetime
from functools import wraps
from inspect import iscoroutine
from typing import Any

from ..skipped import Skipped
from .celery_marks import RUN_HEADER, Mark
from .runs import errors_logged


@dataclass
class Effects:
    """What an attempt has done, besides returning or raising."""

    new_parts: list[str] = field(default_factory=list)
    parts_delay: float | None = None
    retry_delay: float | None = None
    has_retry_limit: bool = False
    has_returned_coroutine: bool = False
    skipped: Skipped | None = None
    failure: str | None = None
    """The cause, if the task has set its own state to ``FAILURE``."""


class Runtime(float):
    """A task's duration. It carries the effects, as the pool returns nothing else that could."""

    effects: Effects


class _Attempt:
    def __init__(self, mark: Mark, task: Any, request: Mapping[str, Any]) -> None:
        self.mark, self.task, self.request, self.effects = mark, task, request, Effects()
        # Celery's own tasks, such as `chord_unlock`, only continue a workflow.
        self.follows_all = mark.follow_children or task.name.startswith("celery.")
        following = (
            request.get("callbacks"),
            (request.get("chain") or [])[-1:],
            request.get("chord"),
        )
        self._successors = set(_list_task_names(following))

    def mark_message(self, name: str, headers: Any) -> None:
        request, effects = self.request, self.effects
        eta = headers.get("eta")
        delay = max(0, datetime.fromisoformat(eta).timestamp() - time.time()) if eta else None
        if headers.get("id") == request["id"] and headers.get("retries"):
            self.mark.write(headers)
            effects.retry_delay = delay or 0
            limit = getattr(self.task, "override_max_retries", self.task.max_retries)
            effects.has_retry_limit = limit is not None
        elif self.follows_all or name in self._successors:
            child = self.mark.for_child(len(effects.new_parts))
            child.write(headers)
            if child.awaits:
                effects.new_parts.append(child.part)
                effects.parts_delay = max(effects.parts_delay or 0, delay or 0) or None


_attempt: ContextVar[_Attempt | None] = ContextVar("attempt", default=None)


def on_publish(sender: str, headers: Any, **_: Any) -> None:
    """Mark a message that a marked task sends, if it belongs to the same run."""
    if (attempt := _attempt.get()) is not None:
        with errors_logged():
            attempt.mark_message(sender, headers)


def trace(task: Any) -> None:
    """Wrap the function with which Celery runs a task. Celery rebuilds it when it reconnects."""
    original = task.__trace__
    if original is None or hasattr(original, "tocsin_traced"):
        return

    @wraps(original)
    def traced(uuid: str, args: Any, kwargs: Any, request: Any = None) -> Any:
        attempt = None
        if request and RUN_HEADER in request:
            with errors_logged():
                if mark := Mark.read(request):
                    _wrap_methods(task)
                    attempt = _Attempt(mark, task, request)
        if attempt is None:
            return original(uuid, args, kwargs, request)
        token = _attempt.set(attempt)
        try:
            result = original(uuid, args, kwargs, request)
        finally:
            _attempt.reset(token)
        with errors_logged():
            attempt.effects.has_returned_coroutine = iscoroutine(result.retval)
            if isinstance(result.retval, Skipped):
                attempt.effects.skipped = result.retval
            runtime = Runtime(result.runtime or 0)
            runtime.effects = attempt.effects
            result = result._replace(runtime=runtime)
        return result  # noqa: RET504  # also after a logged error

    vars(traced)["tocsin_traced"] = True
    task.__trace__ = traced


def _wrap_methods(task: Any) -> None:
    if not hasattr(task, "tocsin_wrapped"):
        task.tocsin_wrapped = True
        task.replace = _observe(task.replace, _on_replace)
        task.update_state = _observe(task.update_state, _on_update_state)


def _observe(method: Callable[..., Any], hook: Callable[..., None]) -> Callable[..., Any]:
    @wraps(method)
    def call(*args: Any, **kwargs: Any) -> Any:
        if (attempt := _attempt.get()) is not None:
            with errors_logged():
                hook(attempt, *args, **kwargs)
        return method(*args, **kwargs)

    return call


def _on_replace(attempt: _Attempt, /, *_: Any, **__: Any) -> None:
    attempt.follows_all = True


def _on_update_state(
    attempt: _Attempt, /, task_id: Any = None, state: Any = None, meta: Any = None, **_: Any
) -> None:
    if task_id in (None, attempt.request["id"]):
        cause = "The task set its state to FAILURE"
        attempt.effects.failure = (
            f"{cause}: {meta!r:.500}".removesuffix(": None") if state == "FAILURE" else None
        )


def _list_task_names(signatures: Any) -> Iterator[str]:
    """Yield the tasks of signatures, also those inside chains, groups and chords."""
    if isinstance(signatures, list | tuple):
        for signature in signatures:
            yield from _list_task_names(signature)
    elif isinstance(signatures, dict):
        yield signatures["task"]
        if signatures.get("subtask_type"):
            yield "celery.chord_unlock"
            inner = [signatures["kwargs"].get(name) for name in ("tasks", "header", "body")]
            yield from _list_task_names(inner)
