"""The healthchecks.io management API, implemented with monitors."""

from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import replace
from hashlib import sha1
from typing import Any
from uuid import NAMESPACE_URL, UUID, uuid5

from tocsin.domain.errors import InvalidInput, NotFound
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.monitors.due_times import next_due_time, report_deadline
from tocsin.domain.monitors.model import MonitorSpec, UnmatchedPolicy
from tocsin.services.alerts.channels import ChannelService
from tocsin.services.monitors.healthchecks_fields import (
    DEFAULT_GRACE,
    DEFAULT_TIMEOUT,
    EMAIL_FILTERS,
    KEYWORDS,
    CheckSpec,
    monitor_fields,
    read_check,
    slugify,
    to_check_tag,
    to_monitor_tag,
)
from tocsin.services.monitors.names import candidate_names, derive_name
from tocsin.services.monitors.service import MonitorService, SavedMonitor
from tocsin.store.port.monitors import MonitorQuery, MonitorWithState

SLUGS = 3
"""The first healthchecks.io API version with custom slugs."""

_PAGE = 1_000


class CheckService:
    """Implements healthchecks.io checks on top of the monitor and channel services."""

    def __init__(self, monitors: MonitorService, channels: ChannelService) -> None:
        self._monitors = monitors
        self._channels = channels

    async def list(
        self, *, tags: Sequence[str] = (), slug: str | None = None
    ) -> list[MonitorWithState]:
        """List the monitors that have all of ``tags`` and, if given, the ``slug``."""
        query = MonitorQuery(tags=tuple(map(to_monitor_tag, tags)))
        return [
            check
            async for check in self._iter_monitors(query)
            if slug in {None, check.monitor.slug}
        ]

    async def find(self, ref: str) -> MonitorWithState:
        """Find a check by ping UUID or ``unique_key``; raises ``NotFound`` if there is none."""
        try:
            found = await self._monitors.find_by_ping_id(str(UUID(ref)))
        except ValueError:
            found = None
            if len(ref) == 40:
                async for check in self._iter_monitors(MonitorQuery()):
                    if derive_unique_key(check) == ref.lower():
                        return check
        if found is None:
            raise NotFound("not found")
        return found

    async def save(self, data: object, *, version: int) -> SavedMonitor:
        """Create a check, or update the first that matches on the request's ``unique`` fields.

        Raises ``InvalidInput`` for invalid data, and ``CapacityExceeded`` at the monitor limit.
        """
        spec = read_check(data)
        found = await self._find_duplicate(spec)
        if found is not None:
            return SavedMonitor(
                view=await self._update_changed_fields(found, data, version), created=False
            )
        if spec.channels == "" and isinstance(data, dict) and "ping_url" in data:
            # The request is a copy of a response, which shows no channels also for a monitor that
            # uses the default ones. Do not take that for a wish to notify nobody.
            spec = replace(spec, channels=None)
        spec = replace(
            spec,
            timeout=spec.timeout or DEFAULT_TIMEOUT,
            grace=spec.grace or DEFAULT_GRACE,
            manual_resume=bool(spec.manual_resume),
        )
        fields = await self._to_monitor_fields(spec, version)
        for name in candidate_names(derive_name(spec.name or spec.slug or "", "check")):
            try:
                created = await self._monitors.create({**fields, "name": name})
                return SavedMonitor(view=created, created=True)
            except InvalidInput as error:
                if not error.is_name_taken or (
                    error.problems[0].field == "slug" and "slug" in fields
                ):
                    raise
            found = await self._find_duplicate(spec)
            if found is not None:  # A concurrent request created it.
                return SavedMonitor(
                    view=await self._update_changed_fields(found, data, version), created=False
                )
        raise InvalidInput.of("name", "is too similar to the names of other monitors", "name_taken")

    async def update(self, ref: str, data: object, *, version: int) -> MonitorWithState:
        """Update a check; raises ``NotFound`` if unknown, or ``InvalidInput`` for bad data."""
        return await self._update_changed_fields(await self.find(ref), data, version)

    async def channel_ids(self) -> dict[str, str]:
        """Map channel names to healthchecks.io-style UUIDs."""
        return {
            channel.name: str(
                uuid5(NAMESPACE_URL, f"urn:tocsin:channel:{channel.namespace}/{channel.name}")
            )
            for channel in await self._channels.list()
        }

    async def _update_changed_fields(
        self, found: MonitorWithState, data: object, version: int
    ) -> MonitorWithState:
        """Update only the changed fields, to preserve monitor settings a check cannot express."""
        if isinstance(data, dict):
            current = to_check_fields(found, await self.channel_ids())
            if data.get("schedule"):
                data = {**data, "timeout": None}
            data = {name: value for name, value in data.items() if value != current.get(name)}
        spec = read_check(data)
        fields = await self._to_monitor_fields(spec, version, found.monitor.spec)
        if spec.slug == "":
            fields.setdefault("slug", found.monitor.name)
        return await self._monitors.patch(found.monitor.id, fields) if fields else found

    async def _to_monitor_fields(
        self, spec: CheckSpec, version: int, before: MonitorSpec | None = None
    ) -> dict[str, Any]:
        fields = monitor_fields(spec, before)
        if version < SLUGS and (slug := slugify(spec.name or "")):
            fields.setdefault("slug", slug)
        if spec.channels is not None:
            fields["channels"] = await self._resolve_channels(spec.channels)
        return fields

    async def _resolve_channels(self, text: str) -> Sequence[str] | None:
        """Resolve comma-separated channel ids or names to names; ``*`` selects all channels.

        While there is no channel, ``*`` selects the default routing: an empty list would mute.
        """
        ids = await self.channel_ids()
        if text in {"", "*"}:
            return (list(ids) or None) if text else []
        by_id = {found: name for name, found in ids.items()}
        names = []
        for entry in text.split(","):
            name = entry if entry in ids else by_id.get(entry.lower())
            if name is None:
                raise InvalidInput.of("channels", f"invalid channel identifier: {entry}")
            names.append(name)
        return names

    async def _find_duplicate(self, spec: CheckSpec) -> MonitorWithState | None:
        unique = {field: getattr(spec, field) for field in spec.unique}
        if not (unique and spec.has_unique_values):
            return None
        query = MonitorQuery(
            text=unique.get("name") or None,
            tags=tuple(map(to_monitor_tag, unique.get("tags", "").split())),
        )
        async for check in self._iter_monitors(query):
            current = to_check_fields(check, None)
            if all(current.get(field) == value for field, value in unique.items()):
                return check
        return None

    async def _iter_monitors(self, query: MonitorQuery) -> AsyncIterator[MonitorWithState]:
        query = replace(query, limit=_PAGE)
        while True:
            page = await self._monitors.page(query)
            for check in page.items:
                yield check
            if page.next is None:
                return
            query = replace(query, cursor=page.next)


def to_check_fields(
    current: MonitorWithState, channel_ids: Mapping[str, str] | None
) -> dict[str, Any]:
    """Convert a monitor to a healthchecks.io check; with ``channel_ids``, list its channels."""
    monitor, spec = current.monitor, current.monitor.spec
    fields: dict[str, Any] = {
        "name": spec.title or monitor.name,
        "slug": monitor.slug,
        "tags": " ".join(map(to_check_tag, spec.tags)),
        "desc": spec.description,
        "grace": _effective_grace(current) // SECOND,
        "manual_resume": not spec.resume_on_report,
        "methods": "POST" if spec.post_only else "",
        **{name: ",".join(getattr(spec, field)) for name, field in KEYWORDS.items()},
        "filter_http_body": spec.has_keyword_filters,
        "filter_default_fail": spec.unmatched_policy is UnmatchedPolicy.FAIL,
        **EMAIL_FILTERS,
    }
    if channel_ids is not None:
        ids = (channel_ids[name] for name in spec.channels or () if name in channel_ids)
        fields["channels"] = ",".join(sorted(ids))
    if spec.schedule is not None and spec.schedule.interval:
        fields["timeout"] = spec.schedule.interval // SECOND
    elif spec.schedule is not None and spec.schedule.expression:
        fields |= {"schedule": spec.schedule.expression, "tz": spec.schedule.timezone}
    return fields


def derive_unique_key(current: MonitorWithState) -> str:
    """Derive healthchecks.io's ``unique_key``, an id that does not reveal the secret ping URL."""
    half = UUID(current.monitor.ping_id).hex[:16]
    return sha1(half.encode(), usedforsecurity=False).hexdigest()


def _effective_grace(current: MonitorWithState) -> Millis:
    """Return the monitor's configured grace period, or else the computed default."""
    spec = current.monitor.spec
    if spec.grace is not None:
        return spec.grace
    due = current.state.due_at or next_due_time(spec, current.monitor.created_at)
    return 0 if due is None else report_deadline(spec, due) - due
