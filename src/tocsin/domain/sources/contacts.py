"""What a request from one of its instances changes in a source."""

from msgspec.structs import replace

from tocsin.domain.instant import HOUR, Millis
from tocsin.domain.sources.model import RELEASE_AFTER, SILENT_AFTER, Instance, Source

FORGET_AFTER: Millis = HOUR
"""An instance that was silent for longer, while others were not, counts as new if it returns."""

MAX_INSTANCES = 200


def record_contact(source: Source, instance_id: str, now: Millis) -> Source:
    """Record that an instance is live."""
    last = source.seen_at
    known = {
        instance.id: replace(instance, seen_at=min(instance.seen_at, now))
        for instance in source.instances
        if last - instance.seen_at <= FORGET_AFTER
    }
    # After an outage, instances return in any order. An old one must not lead in between.
    for instance in () if source.live_instances(now) else source.live_instances(last):
        if not instance.is_presumed:
            known[instance.id] = replace(instance, seen_at=now, is_presumed=True)
    is_restart = source.instances and instance_id not in known
    restarted_at = now if is_restart else source.restarted_at and min(source.restarted_at, now)
    known[instance_id] = Instance(id=instance_id, seen_at=now)
    if len(known) > MAX_INSTANCES:
        del known[min(known.values(), key=lambda instance: instance.seen_at).id]
    return replace(source, instances=tuple(known.values()), restarted_at=restarted_at)


def is_leading(source: Source, instance_id: str, now: Millis) -> bool:
    """Whether an instance is the newest live one, whose inventory counts."""
    return [instance.id for instance in source.live_instances(now)[-1:]] == [instance_id]


def has_inventory(source: Source, entries_hash: str | None) -> bool:
    """Whether the monitors match the entries that have this hash."""
    return (
        entries_hash is not None
        and source.inventory is not None
        and source.inventory.digest == entries_hash
    )


def needs_entries(source: Source, entries_hash: str | None, now: Millis) -> bool:
    """Whether the leading instance must send its entries."""
    review_at = None if source.inventory is None else source.inventory.review_at
    return not has_inventory(source, entries_hash) or (review_at is not None and review_at <= now)


def begin_inventory(source: Source) -> Source:
    """Record that monitors are about to change, so that no hash describes them."""
    inventory = source.inventory and replace(source.inventory, digest=None)
    return replace(source, revision=source.revision + 1, inventory=inventory)


def confirm(source: Source, instance_id: str, now: Millis) -> Source:
    """Record that the monitors match the leading instance's entries.

    This releases the deadlines up to the previous contact, since which workers have had an interval
    to retry their reports. After a silence or a change of instance, the release comes later.
    """
    previous = source.confirmed_at or now
    was_silent = now - previous > SILENT_AFTER * source.interval
    has_returned = was_silent or source.confirmed_by not in {None, instance_id}
    until, returned_at = min(source.deadlines_until, now), source.returned_at
    if returned_at is not None and not 0 <= now - returned_at < RELEASE_AFTER * source.interval:
        # Repeated silences must not hold a deadline for ever.
        until, returned_at = min(returned_at, now), None
    if returned_at is None and has_returned:
        returned_at = now
    elif returned_at is None:
        until = max(until, min(previous, now - source.interval))
    return replace(
        source,
        confirmed_at=now,
        confirmed_by=instance_id,
        returned_at=returned_at,
        deadlines_until=until,
    )
