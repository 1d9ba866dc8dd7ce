"""Celery as a source: beat sends the inventory and marks its messages, and workers report them."""

import time
import uuid
from collections import deque
from collections.abc import Callable
from contextvars import ContextVar
from functools import partial
from typing import Any

from celery import signals
from celery.exceptions import Ignore, Reject, Retry, Terminated, TimeLimitExceeded, WorkerLostError
from celery.result import EagerResult

from ..skipped import Skipped
from . import celery_tracing
from .celery_entries import BeatReader, entry_key, is_one_off
from .celery_marks import Mark
from .celery_tracing import Effects
from .runs import NEVER_AWAITED, Run, describe_error, errors_logged
from .source import Source

UNLIMITED_RETRIES = 3
"""How many delays move the deadline of a task that may retry for ever."""

_sending: ContextVar[Any] = ContextVar("sending", default=None)


class CeleryHooks:
    """The signal receivers for one application.

    A worker's main process sends all reports. It outlives killed and recycled children, which
    would lose their backlog.
    """

    def __init__(self, app: Any, source: Source, *, follow_children: bool = False) -> None:
        self._app, self._source, self._follow_children = app, source, follow_children
        self._environment = ""
        self._failed_runs: deque[str] = deque(maxlen=100)

    def install(self) -> None:
        """Connect the receivers, once for each source."""
        for signal, receiver in (
            (signals.beat_init, self._on_beat_init),
            (signals.worker_process_init, self._on_process_init),
            (signals.task_received, self._on_received),
            (signals.task_revoked, self._on_revoked),
            (signals.task_unknown, self._on_unknown),
        ):
            signal.connect(receiver, weak=False, dispatch_uid=f"tocsin:{self._source.name}")
        signals.before_task_publish.connect(celery_tracing.on_publish, weak=False)

    def _on_beat_init(self, sender: Any, **_: Any) -> None:
        if sender.app != self._app:
            return
        scheduler = sender.scheduler
        tick, apply_async = scheduler.tick, scheduler.apply_async
        conf = self._app.conf
        # Deployments differ in their broker or queue, whichever key their workers use.
        broker = f"{conf.broker_write_url} {conf.task_default_queue}"
        self._environment = self._source.identify_environment(broker)
        reader = BeatReader(scheduler)
        send_inventory = partial(
            self._source.create_sender("celery", self._environment).tick,
            lambda: self._source.build_inventory(*reader.list_entries()),
        )
        tick_due_at = time.monotonic()
        with errors_logged():
            reader.observe_schedule()

        def tick_and_send(*args: Any, **kwargs: Any) -> Any:
            nonlocal tick_due_at
            if reader.can_list:
                send_inventory()  # The server must know this environment before its first run.
            # Beat also wakes for the inventory. A tick then would load and send entries earlier.
            if time.monotonic() >= tick_due_at:
                wait = tick(*args, **kwargs)
                tick_due_at = time.monotonic() + (wait or 0)
                with errors_logged():
                    reader.observe_schedule()
            return max(0, min(send_inventory(), tick_due_at - time.monotonic()))

        def apply_marked(entry: Any, *args: Any, **kwargs: Any) -> Any:
            key = None
            with errors_logged():
                if not is_one_off(entry):
                    reader.observe_sent(entry)
                    key = entry_key(entry.name, entry.task)
            if key is None or not self._source.includes(key):
                return apply_async(entry, *args, **kwargs)
            token = _sending.set(entry)
            try:
                result = apply_async(entry, *args, **kwargs)
            except Exception as error:
                self._report_unsent(key, error)
                raise
            finally:
                _sending.reset(token)
            self._report_unsent(key, result)
            return result

        scheduler.tick, scheduler.apply_async = tick_and_send, apply_marked
        signals.before_task_publish.connect(self._on_publish, weak=False)

    def _report_unsent(self, key: str, outcome: object) -> None:
        """Report a run if beat's result or error shows that no worker will get its task."""
        with errors_logged():
            run = self._source.run(key, str(uuid.uuid4()), self._environment)
            if _is_refused_by_celery_once(outcome):
                run.skip(Skipped.LOCKED, "celery-once holds the task's lock")
            elif isinstance(outcome, Exception):
                run.fail(outcome)

    def _on_publish(self, sender: str, headers: Any, routing_key: str, **_: Any) -> None:
        # The entry's own options are no place for the header, because schedulers store them.
        entry = _sending.get()
        if entry is None or entry.task != sender or not headers.get("id"):
            return
        mark = Mark(
            source=self._source.name,
            key=entry_key(entry.name, entry.task),
            run=headers["id"],
            environment=self._environment,
            follow_children=self._follow_children,
        )
        mark.write(headers)
        reason = f"Waiting for a worker of the queue {routing_key}"
        if limit := getattr(self._app.tasks.get(sender), "rate_limit", None):
            reason = f"Waiting behind its rate limit of {limit}, in the queue {routing_key}"
        self._run(mark).explain_wait(reason)

    def _find_mark(self, headers: Any) -> Mark | None:
        mark = Mark.read(headers)
        return mark if mark and mark.source == self._source.name else None

    def _run(self, mark: Mark) -> Run:
        return self._source.run(mark.key, mark.run, mark.environment, mark.part)

    def _on_process_init(self, **_: Any) -> None:
        for task in self._app.tasks.values():
            celery_tracing.trace(task)

    def _on_received(self, request: Any, **_: Any) -> None:
        if mark := self._find_mark(request.request_dict):
            celery_tracing.trace(request.task)  # For the pools that run it in this process.
            self._follow(request, mark)

    def _on_revoked(
        self, sender: Any, request: Any, terminated: bool, expired: bool, **_: Any
    ) -> None:
        if mark := self._find_mark(request):
            cause = "The task expired in its queue" if expired else "The task was revoked"
            if expired and sender.rate_limit:
                cause += f", behind its rate limit of {sender.rate_limit}"
            if terminated or request.retries or mark.part:
                self._fail(self._run(mark), mark, sender.name, cause)
            else:  # It never started, so its deadline decides.
                self._run(mark).explain_wait(cause)

    def _on_unknown(self, name: str, message: Any, **_: Any) -> None:
        if mark := self._find_mark(message.headers or {}):
            cause = f"The worker discarded the task, because {name} is not registered"
            self._fail(self._run(mark), mark, name, cause)

    def _fail(self, run: Run, mark: Mark, task: str, cause: str, traceback: str = "") -> None:
        if not mark.part:
            run.fail(cause, traceback)
        elif mark.run not in self._failed_runs:  # Thousands of children may fail alike.
            self._failed_runs.append(mark.run)
            run.fail(f"{cause} (in {task})", traceback)

    def _follow(self, request: Any, mark: Mark) -> None:
        """Report what the pool tells a request, through the methods that one may override."""
        run, effects = self._run(mark), Effects()
        fail = partial(self._fail, run, mark, request.task.name)

        def await_retry(error: BaseException | str, traceback: str = "") -> None:
            retries = request.request_dict.get("retries") or 0
            is_bounded = effects.has_retry_limit or retries < UNLIMITED_RETRIES
            delay = effects.retry_delay if is_bounded else None
            if not mark.part or (mark.awaits and delay):
                run.fail(error, traceback, will_retry=True, delay=delay)

        def finish() -> None:
            if effects.retry_delay is not None:  # It passed `throw=False`, or caught `Retry`.
                await_retry("The task requested a retry")
            elif effects.has_returned_coroutine:
                fail(NEVER_AWAITED)
            elif mark.awaits and effects.skipped and _skips_run(mark, effects.skipped):
                run.skip(effects.skipped)
            elif mark.awaits:
                run.succeed(effects.new_parts, effects.parts_delay)

        def on_accepted(*_: Any, **__: Any) -> None:
            if not mark.part:
                run.start()
            elif mark.awaits:
                run.keep_naming()

        def on_success(result: Any, **_: Any) -> None:
            nonlocal effects
            run.stop_naming()
            if hasattr(result, "exception"):  # `sys.exit` in a thread, on which Celery fails too.
                fail(describe_error(_unwrap(result)), result.traceback or "")
                return
            has_failed, _value, runtime = result
            effects = getattr(runtime, "effects", effects)
            if not has_failed:  # Otherwise Celery calls `on_failure`.
                finish()

        def on_timeout(soft: bool, timeout: float) -> None:
            if not soft:
                run.stop_naming()
                fail(f"The task exceeded its time limit of {timeout:g} s")

        def on_failure(exc_info: Any, *_: Any, return_ok: bool = False, **__: Any) -> None:
            run.stop_naming()
            error, traceback = _unwrap(exc_info), exc_info.traceback or ""
            if isinstance(error, TimeLimitExceeded) and not return_ok:
                return  # The pool raised it, and calls `on_timeout` next.
            if isinstance(error, Ignore) and effects.failure:
                fail(effects.failure)
            elif isinstance(error, Ignore):
                finish()
            elif _will_retry(request.task, error):
                await_retry(error, traceback)
            elif not isinstance(error, Terminated):  # `task_revoked` reports that.
                fail(describe_error(error), traceback)

        for hook in (on_accepted, on_success, on_timeout, on_failure):
            original = getattr(request, hook.__name__)
            if hook is on_success:
                original = partial(_call_without_effects, original)
            setattr(request, hook.__name__, partial(_call_both, hook, original))


def _is_refused_by_celery_once(outcome: object) -> bool:
    """Whether beat got ``AlreadyQueued``, or the result that replaces it with ``graceful``."""
    if isinstance(outcome, Exception):
        cause = type(outcome.__context__)
        return cause.__name__ == "AlreadyQueued" and cause.__module__.startswith("celery_once")
    return isinstance(outcome, EagerResult) and outcome.id is None and outcome.state == "REJECTED"


def _skips_run(mark: Mark, reason: Skipped) -> bool:
    """Whether a task's skip is that of its run. A later part with nothing to do has succeeded."""
    return not mark.part or reason is Skipped.LOCKED


def _unwrap(exc_info: Any) -> Any:
    """Return the exception, without billiard's wrapper for pickling."""
    error = exc_info.exception
    return error.exc if type(error).__name__ == "ExceptionWithTraceback" else error


def _call_without_effects(on_success: Callable[..., Any], result: Any, **kwargs: Any) -> Any:
    """Give Celery a plain number, because it sends the duration to other programs in an event."""
    if isinstance(result, tuple) and isinstance(result[2], celery_tracing.Runtime):
        result = (*result[:2], float(result[2]))
    return on_success(result, **kwargs)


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
