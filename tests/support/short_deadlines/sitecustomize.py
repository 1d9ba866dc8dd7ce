"""Makes a node report a job that missed its deadline after seconds, instead of after 90 s.

Put this directory on ``PYTHONPATH``. No setting changes these two constants.
"""

from importlib import import_module


def _shorten(module: str, name: str, milliseconds: int) -> None:
    holder = import_module(module)
    assert getattr(holder, name) > milliseconds
    setattr(holder, name, milliseconds)


_shorten("tocsin.domain.alerts.job_deadlines", "GRACE", 2_000)
_shorten("tocsin.engine.maintenance.alert_timers", "SWEEP_INTERVAL", 1_000)
