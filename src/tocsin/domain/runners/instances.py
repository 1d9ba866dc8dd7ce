"""Which of the processes that have a runner's key is that runner.

A copy of a host has everything that the original has on disk. What gives it away is that both poll
at the same time. So the instance that holds a key keeps it for as long as it polls.
"""

from msgspec.structs import replace

from tocsin.domain.instant import MINUTE, SECOND, Millis
from tocsin.domain.runners.model import Instances, Rival, Runner, RunnerHost

TAKEOVER_AFTER: Millis = MINUTE
"""The silence after which another instance gets the key; longer than a poll and its recording."""

RECONNECT_TIME: Millis = 10 * SECOND
"""The time that the holder has to come back first, as after an outage of Tocsin."""

CLONE_AFTER: Millis = MINUTE
"""How long two instances may both poll, as when a container is replaced, before one is a clone."""

RIVAL_GONE_AFTER: Millis = 2 * MINUTE
_CLONE_FORGOTTEN_AFTER: Millis = 24 * 60 * MINUTE
_RIVAL_SEEN_INTERVAL: Millis = 30 * SECOND
_MAX_RIVALS = 10


def admit_instance(runner: Runner, host: RunnerHost, now: Millis) -> Instances:
    """Return a runner's instances after a poll, which is accepted if it is from their holder."""
    known, instance = runner.instances, host.instance
    if known.key_hash != runner.key_hash:
        return Instances(key_hash=runner.key_hash, holder=instance)
    others = tuple(
        other for other in known.rivals if other.instance != instance and _is_kept(other, now)
    )
    # A holder that gets no work has nothing to protect.
    is_upgrade = runner.host.is_too_old and not host.is_too_old
    if known.holder == instance or is_upgrade or _is_successor(host, runner.host):
        return replace(known, holder=instance, rivals=others)
    new = Rival(instance=instance, hostname=host.hostname, first_seen_at=now, last_seen_at=now)
    rival = next((other for other in known.rivals if other.instance == instance), new)
    holder_seen_at = runner.last_seen_at or 0
    if holder_seen_at >= rival.first_seen_at + CLONE_AFTER and _is_present(rival, now):
        rival = replace(rival, is_clone=True)
    elif not (rival.is_clone or _is_present(rival, now)):
        rival = new
    # A clone never takes over, or it would get the work whenever the original restarts.
    waited = now - rival.first_seen_at >= RECONNECT_TIME
    if not rival.is_clone and waited and now - holder_seen_at >= TAKEOVER_AFTER:
        return replace(known, holder=instance, rivals=others)
    if now - rival.last_seen_at >= _RIVAL_SEEN_INTERVAL:
        rival = replace(rival, last_seen_at=now)
    rivals = sorted((*others, rival), key=lambda other: (other.last_seen_at, other.instance))
    return replace(known, rivals=tuple(rivals[-_MAX_RIVALS:]))


def clone_hosts(runner: Runner, now: Millis) -> list[str]:
    """Return the host names of the clones that are trying to use a runner's key."""
    rivals = runner.instances.rivals if runner.instances.key_hash == runner.key_hash else ()
    return sorted(
        {rival.hostname for rival in rivals if rival.is_clone and _is_present(rival, now)}
    )


def _is_successor(host: RunnerHost, holder: RunnerHost) -> bool:
    """Whether a host's disk proves that the holder has stopped, as no copy of a running one can."""
    same_host = host.hostname == holder.hostname
    return same_host and bool(holder.process) and host.stopped_process == holder.process


def _is_present(rival: Rival, now: Millis) -> bool:
    return now - rival.last_seen_at < RIVAL_GONE_AFTER


def _is_kept(rival: Rival, now: Millis) -> bool:
    if rival.is_clone:
        return now - rival.last_seen_at < _CLONE_FORGOTTEN_AFTER
    return _is_present(rival, now)
