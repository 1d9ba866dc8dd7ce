"""The offline runners that explain why a command waits, has not started, or has gone silent."""

from collections.abc import Sequence
from dataclasses import replace

from tocsin.domain.alerts.signal import Signal
from tocsin.domain.components.problem import OFFLINE_HOST_KEY, RUNNER_OFFLINE
from tocsin.domain.instant import Millis
from tocsin.domain.runners.model import MAX_POLL, Runner
from tocsin.domain.targets.command import CommandTarget

_MAX_NAMED = 20


def blame_offline_runners(
    signal: Signal, target: CommandTarget, runners: Sequence[Runner], now: Millis
) -> Signal:
    """Give a signal that ``lacks_worker`` its cause, if no connected runner could do the work.

    A runner's own problem opens later than the alert about its command. So a runner counts as
    offline once it has missed a poll, and the signal gets the grouping key of that problem.
    """
    selected = [runner for runner in runners if runner.matches(target)]
    offline = [runner for runner in selected if now - (runner.last_seen_at or 0) > MAX_POLL]
    if not offline or (len(offline) < len(selected) and not target.all_runners):
        return signal
    ids = tuple(RUNNER_OFFLINE.id_of(own.namespace, own.name) for own in offline[:_MAX_NAMED])
    return replace(signal, offline_runners=ids, cause=OFFLINE_HOST_KEY)
