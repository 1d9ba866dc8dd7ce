"""Loading of the runners that may explain the alerts of commands."""

from collections.abc import Mapping, Sequence
from functools import cache, partial

from sqlalchemy import Connection

from tocsin.domain.alerts.detection.offline_hosts import blame_offline_runners
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.alerts.subjects import SubjectInfo
from tocsin.domain.instant import Millis
from tocsin.domain.targets.command import CommandTarget
from tocsin.store.sql.runners.rows import load_namespace_runners


def add_offline_runners(
    conn: Connection, signals: Sequence[Signal], infos: Mapping[str, SubjectInfo], now: Millis
) -> list[Signal]:
    """Return the signals, each with the offline runners that its command lacks."""
    load_runners = cache(partial(load_namespace_runners, conn))

    def complete(signal: Signal) -> Signal:
        info = infos.get(signal.id) if signal.lacks_worker else None
        if info is None or info.job_spec is None:
            return signal
        if not isinstance(target := info.job_spec.target, CommandTarget):
            return signal
        return blame_offline_runners(signal, target, load_runners(info.namespace), now)

    return [complete(signal) for signal in signals]
