"""The runs that this process is working on, and the thread that names them to the server."""

import os
import threading
import time
from collections.abc import Mapping
from typing import NamedTuple
from weakref import WeakKeyDictionary

from ..backlog import Destination, without_retries
from ..definitions import given
from ..errors import Refused
from ..naming import Namings
from ..resending import Refusal
from .inventory import start_thread

CHECK_INTERVAL = 2.0


class RunName(NamedTuple):
    """What identifies a run to the server. All parts of a run have the same."""

    destination: Destination
    run: str
    environment: str


class LiveRuns:
    """Names runs by the rule in ``naming``. Its thread exists only while there are runs."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        """Start empty, as a forked process must: the runs are its parent's."""
        self._names: WeakKeyDictionary[object, RunName] = WeakKeyDictionary()
        self._lock = threading.Lock()
        self._thread: threading.Thread | None = None

    def add(self, holder: object, name: RunName) -> None:
        """Name a run until ``holder`` is removed, or the scheduler drops it without a result."""
        with self._lock:
            self._names[holder] = name
            if not (self._thread and self._thread.is_alive()):
                self._thread = start_thread(self._name_runs)

    def remove(self, holder: object) -> None:
        """Stop naming a run, unless it has another holder."""
        with self._lock:
            self._names.pop(holder, None)

    def _name_runs(self) -> None:
        namings = Namings(_send_naming)
        while True:
            time.sleep(CHECK_INTERVAL)
            with self._lock:
                if not (live := list(self._names.values())):
                    self._thread = None
                    return
            namings.step(live, time.monotonic())


def _send_naming(name: RunName) -> Mapping[str, object] | Refusal:
    body = given({"status": "log", "run": name.run, "environment": name.environment or None})
    try:
        with name.destination.connect() as client:
            monitors = without_retries(client).monitors
            return monitors._send_report(name.destination.monitor, body).data
    except Refused as error:
        return Refusal(str(error), error.status, error.problem)
    except Exception as error:  # noqa: BLE001  # the thread serves other runs too
        return Refusal(str(error))


live_runs = LiveRuns()
if hasattr(os, "register_at_fork"):  # not on Windows
    os.register_at_fork(after_in_child=live_runs.reset)
