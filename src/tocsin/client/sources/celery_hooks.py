"""Celery as a source: beat sends the inventory and marks its messages, and workers report them."""

import uuid
from collections.abc import Callable
from contextvars import ContextVar
from functools import partial
from typing import Any

from celery import signals
from celery.exceptions import Ignore, Reject, Retry, Terminated, TimeLimitExceeded, WorkerLostError

from .celery_entries import is_one_off, list_entries
from .runs import Run, errors_logged
from .source import Source

HEADER = "tocsin_entry"
"""The message header with ``SOURCE:KEY``. Celery keeps it in retries."""

_sending: ContextVar[Any] = ContextVar("sending", default=None)


class CeleryHooks:
    """The signal receivers for one application.

    A worker's main process sends all reports. It outlives killed and recycled children, which
    would lose their backlog.
    """

    def __init__(self, app: Any, source: Source) -> None:
        self._app, self._source = app, source

    def install(self) -> None:
        """Connect the receivers, once for each source."""
        for signal, receiver in (
            (signals.beat_init, self._on_beat_init),
            (signals.task_received, self._on_received),
            (signals.task_revoked, self._on_revoked),
            (signals.task_unknown, self._on_unknown),
        ):
            signal.connect(receiver, weak=False, dispatch_uid=f"tocsin:{self._source.name}")

    def _on_beat_init(self, sender: Any, **_: Any) -> None:
        if sender.app != self._app:
            return
        scheduler = sender.scheduler
        tick, apply_async = scheduler.tick, scheduler.apply_async
        send_inventory = self._source.start("celery", partial(list_entries, scheduler))

        def tick_and_send(*args: Any, **kwargs: Any) -> Any:
            wait = tick(*args, **kwargs)
            return min(wait or 0, send_inventory())

        def apply_marked(entry: Any, *args: Any, **kwargs: Any) -> Any:
            if is_one_off(entry):
                return apply_async(entry, *args, **kwargs)
            token = _sending.set(entry)
            try:
                return apply_async(entry, *args, **kwargs)
            except Exception as error:
                with errors_logged():
                    self._source.run(entry.name, str(uuid.uuid4())).fail(error)
                raise
            finally:
                _sending.reset(token)

        scheduler.tick, scheduler.apply_async = tick_and_send, apply_marked
        signals.before_task_publish.connect(self._on_publish, weak=False)

    def _on_publish(self, sender: str, headers: Any, routing_key: str, **_: Any) -> None:
        # The entry's own options are no place for the header, because schedulers store them.
        entry = _sending.get()
        if entry is not None and entry.task == sender:
            headers[HEADER] = f"{self._source.name}:{entry.name}"
            if run := self._find_run(headers):
                run.explain_wait(f"Waiting for a worker of the queue {routing_key}")

    def _find_run(self, headers: Any) -> Run | None:
        source, _, key = str(headers.get(HEADER)).partition(":")
        if source == self._source.name and key and headers.get("id"):
            return self._source.run(key, headers.get("id"))
        return None

    def _on_received(self, request: Any, **_: Any) -> None:
        if run := self._find_run(request.request_dict):
            _follow(request, run)

    def _on_revoked(self, request: Any, terminated: bool, expired: bool, **_: Any) -> None:
        if run := self._find_run(request):
            cause = "The task expired in its queue" if expired else "The task was revoked"
            # If it never started, its deadline decides.
            (run.fail if terminated or request.retries else run.explain_wait)(cause)

    def _on_unknown(self, name: str, message: Any, **_: Any) -> None:
        if run := self._find_run(message.headers or {}):
            run.fail(f"The worker discarded the task, because {name} is not registered")


def _follow(request: Any, run: Run) -> None:
    """Report what the pool tells a request, through the methods that Celery lets one override."""

    def on_accepted(*_: Any, **__: Any) -> None:
        run.start()

    def on_success(failed__retval__runtime: Any, **_: Any) -> None:
        if not failed__retval__runtime[0]:  # Otherwise Celery calls `on_failure`.
            run.succeed()

    def on_timeout(soft: bool, timeout: float) -> None:
        if not soft:
            run.fail(f"The task exceeded its time limit of {timeout:g} s")

    def on_failure(exc_info: Any, *_: Any, return_ok: bool = False, **__: Any) -> None:
        error = exc_info.exception
        if type(error).__name__ == "ExceptionWithTraceback":  # billiard's wrapper for pickling
            error = error.exc
        if isinstance(error, TimeLimitExceeded) and not return_ok:
            return  # The pool raised it, and calls `on_timeout` next.
        if isinstance(error, Ignore):
            run.succeed()
        elif not isinstance(error, Terminated):  # `task_revoked` reports that.
            run.fail(error, exc_info.traceback or "", will_retry=_will_retry(request.task, error))

    for hook in (on_accepted, on_success, on_timeout, on_failure):
        setattr(request, hook.__name__, partial(_call_both, hook, getattr(request, hook.__name__)))


def _will_retry(task: Any, error: object) -> bool:
    if isinstance(error, Reject):
        return bool(error.requeue)
    if isinstance(error, WorkerLostError):
        return bool(task.acks_late and task.reject_on_worker_lost)
    return isinstance(error, Retry)


def _call_both(
    hook: Callable[..., None], original: Callable[..., Any], /, *args: Any, **kwargs: Any
) -> Any:
    with errors_logged():
        hook(*args, **kwargs)
    return original(*args, **kwargs)
