"""Several deployments under one source name, of which one could hide the other's missed runs."""

from msgspec.structs import replace

from tocsin.domain.instant import Millis
from tocsin.domain.sources.model import Environment, Source

MAX_ENVIRONMENTS = 10

MAX_OVERLAP = 20
"""Intervals for which two may be in contact, as in a deploy that changes the key or the broker."""


def record_environment(source: Source, id_: str, key: str, now: Millis, *, refused: bool) -> Source:
    """Record that an environment's scheduler has been in contact."""
    known = {(sender.id, sender.key): sender for sender in source.environments}
    before = known.pop((id_, key), None)
    since = before.since if before and source.is_recent(before.seen_at, now) else now
    # Refused requests must not displace the owner's record.
    alike = [sender for sender in known.values() if sender.is_refused is refused]
    others = [sender for sender in known.values() if sender.is_refused is not refused]
    seen = Environment(id=id_, key=key, since=since, seen_at=now, is_refused=refused)
    return replace(source, environments=(*others, *alike[1 - MAX_ENVIRONMENTS :], seen))


def is_refused(source: Source, environment: str) -> bool:
    """Whether an environment's inventory was refused, so that its runs do not count either."""
    return {sender.is_refused for sender in source.environments if sender.id == environment} == {
        True
    }


def has_other_environment(source: Source, environment: str, now: Millis) -> bool:
    """Whether a different environment has used the source's name, and is not offline or retired."""
    return source.retired_at is None and any(
        sender.id != environment and not sender.is_refused and source.is_recent(sender.seen_at, now)
        for sender in source.environments
    )


def describe_conflict(source: Source, now: Millis) -> str | None:
    """Say how several environments use the source's name, if they do."""
    live = [sender for sender in source.environments if source.is_recent(sender.seen_at, now)]
    if refused := sorted({sender.key for sender in live if sender.is_refused}):
        return (
            f"A scheduler with the key {', '.join(refused)} also uses this name. It is not "
            f"monitored, because the source belongs to the key {source.owner}"
        )
    is_shared = any(
        min(first.seen_at, second.seen_at) - second.since > MAX_OVERLAP * source.interval
        for first in live
        for second in live
        if first.since <= second.since
        and (first.key != second.key or (first.id and second.id and first.id != second.id))
    )
    if is_shared:
        who = "Several hosts" if source.is_host else "Schedulers with different keys or brokers"
        return (
            f"{who} use this name. The monitors of the jobs that the last one to start lacks are "
            "paused, and their failures do not alert. For a job that they share, the runs of one "
            "hide the missed runs of another"
        )
    return None
