"""Reading of APScheduler's stored jobs, without importing or running the application's code.

A stored job is a pickle, and loading one imports the classes of its arguments and its trigger.
An import can wait for a module that is waiting for the scheduler, or can fail because the
application has not finished starting. All such classes therefore get placeholders.
"""

import importlib
import inspect
import io
import pickle
import sys
from datetime import datetime, timedelta, tzinfo
from functools import lru_cache
from types import SimpleNamespace
from typing import Any

from apscheduler.triggers import combining
from apscheduler.triggers.date import DateTrigger

_TRIGGER_MODULES = (
    "date",
    "interval",
    "calendarinterval",
    "cron",
    "cron.fields",
    "cron.expressions",
)
_VALUE_MODULES = frozenset(
    {
        *(f"apscheduler.triggers.{name}" for name in _TRIGGER_MODULES),
        *("datetime", "zoneinfo", "pytz", "decimal", "uuid"),
    }
)
"""Modules whose objects only hold values. Arguments matter too, because they order equal jobs."""

_PICKLE_HELPERS = frozenset({"_codecs.encode", "copyreg._reconstructor", "builtins.object"})

_OLD_MODULE_NAMES = {"__builtin__": "builtins", "copy_reg": "copyreg"}
"""Pickle's protocols up to 2 write the names of Python 2."""


class _Placeholder:
    """Takes the place of any object, and accepts whatever a pickle does to rebuild it."""

    state: Any = None

    def __init__(self, *_: Any, **__: Any) -> None:
        pass

    def __call__(self, *_: Any) -> "_Placeholder":
        return self

    def __setstate__(self, state: Any) -> None:
        self.state = state

    def __setitem__(self, key: Any, value: Any) -> None:
        pass

    def extend(self, items: Any) -> None:
        pass


@lru_cache(maxsize=1_000)
def _placeholder_class(module: str, name: str) -> type:
    return type(name.rpartition(".")[2], (_Placeholder,), {"__module__": module})


def _is_time_class(found: object) -> bool:
    # `isinstance` would ask a lazy object for its class, and so evaluate it.
    return issubclass(type(found), type) and issubclass(found, tzinfo | datetime | timedelta)  # type: ignore[arg-type]


def _get_attribute(owner: object, name: str) -> Any:
    """Stand in for ``getattr``, with which a pickle finds a method such as a zone's constructor."""
    return getattr(owner, name) if _is_time_class(owner) else _Placeholder()


def _find_class(module: str, name: str) -> Any:
    module = _OLD_MODULE_NAMES.get(module, module)
    if (module, name) == ("builtins", "getattr"):
        return _get_attribute
    is_value = module in _VALUE_MODULES or module.startswith("dateutil.tz.")
    if (is_value and "." not in name) or f"{module}.{name}" in _PICKLE_HELPERS:
        return getattr(importlib.import_module(module), name)
    # A schedule needs its real zone and dates, which may be those of a library such as Pendulum.
    loaded = inspect.getattr_static(sys.modules.get(module), name, None)
    return loaded if _is_time_class(loaded) else _placeholder_class(module, name)


class _Unpickler(pickle.Unpickler):
    def find_class(self, module: str, name: str) -> Any:
        return _find_class(module, name)


def read_job(pickled: bytes) -> Any:
    """Return a stored job's fields as attributes. Its function is only a name."""
    state = _Unpickler(io.BytesIO(pickled)).load()
    job = SimpleNamespace(**state.get("job_state", state))  # etcd and ZooKeeper wrap the state.
    job.trigger = _complete_trigger(job.trigger)
    return job


def _complete_trigger(trigger: Any) -> Any:
    """Rebuild the triggers for which a placeholder would change the inventory."""
    if not isinstance(trigger, _Placeholder) or not isinstance(state := trigger.state, dict):
        return trigger
    if state.keys() >= {"version", "run_date"}:  # A subclass of `DateTrigger` also runs only once.
        return DateTrigger.__new__(DateTrigger)
    if type(trigger).__module__ != combining.__name__:
        return trigger
    # A combination imports the classes of its parts by itself, so it cannot be loaded as it is.
    parts = []
    for reference, part_state in state["triggers"]:
        part: Any = object.__new__(_find_class(*reference.split(":")))
        part.__setstate__(part_state)
        parts.append(_complete_trigger(part))
    return getattr(combining, type(trigger).__name__)(parts)
