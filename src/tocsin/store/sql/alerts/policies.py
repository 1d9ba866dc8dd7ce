"""Loading of alert policies from rules, silences and channels."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, override

import structlog
from sqlalchemy import Connection, Text, bindparam, cast, func, select

from tocsin.domain.alerts.policy.codec import rule_from_json, silence_from_json
from tocsin.domain.alerts.policy.routing import AlertPolicy, BoardRoute, RoutableChannel
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.domain.alerts.policy.silences import Silence
from tocsin.domain.alerts.summaries.daily_window import DailyWindow
from tocsin.domain.schedule.zones import zone_offsets
from tocsin.store.port.documents import DocumentKind
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.policy_cache import CachedPolicy, PolicyCache
from tocsin.store.sql.common.rows import UNREADABLE, load_json, sanitize_text
from tocsin.store.sql.resources.tables import documents

log = structlog.stdlib.get_logger("tocsin.store")

FEW_DOCUMENTS = 20
"""Up to this many rules, silences, channels and boards are all read again on each load.

In a larger policy, only those whose version has changed are read.
"""

_KINDS = (DocumentKind.CHANNEL, DocumentKind.RULE, DocumentKind.SILENCE, DocumentKind.BOARD)
_IN_POLICY = documents.c.kind.in_([kind.value for kind in _KINDS])
_NAMESPACES = select(documents.c.namespace).where(_IN_POLICY).distinct()
_IN_NAMESPACE = documents.c.namespace == bindparam("space")
_OF_NAMESPACE = select(
    documents.c.kind, documents.c.name, documents.c.enabled, documents.c.data
).where(_IN_POLICY, _IN_NAMESPACE)
_BY_NAMES = _OF_NAMESPACE.where(documents.c.name.in_(bindparam("names", expanding=True)))
_STAMP = (documents.c.kind + " " + documents.c.name + " ").concat(
    cast(documents.c.version, Text) + "@" + cast(documents.c.updated_at, Text)
)
# The versions of all documents are joined into one row, because SQLite's driver has to wait for the
# interpreter's lock again after each row.
_STAMPS = select(func.aggregate_strings(_STAMP, ",")).where(
    documents.c.kind.in_([kind.value for kind in (*_KINDS, DocumentKind.CALENDAR)]), _IN_NAMESPACE
)


class StoredPolicies(Mapping[str, AlertPolicy]):
    """The alert policies within one transaction. Each is loaded when it is first needed."""

    def __init__(self, conn: Connection, cache: PolicyCache) -> None:
        self._conn = conn
        self._cache = cache
        self._loaded: dict[str, AlertPolicy | None] = {}

    @override
    def __getitem__(self, namespace: str) -> AlertPolicy:
        if namespace not in self._loaded:
            self._loaded[namespace] = _load_policy(self._conn, self._cache, namespace)
        if (policy := self._loaded[namespace]) is None:
            raise KeyError(namespace)
        return policy

    @override
    def __iter__(self) -> Iterator[str]:
        return iter(self._conn.scalars(_NAMESPACES).all())

    @override
    def __len__(self) -> int:
        return sum(1 for _ in self)


def load_policies(conn: Connection, cache: PolicyCache) -> dict[str, AlertPolicy]:
    """Load every namespace's alert policy. This is too slow to call in a write transaction."""
    names = conn.scalars(_NAMESPACES).all()
    for gone in cache.copy().keys() - names:
        cache.pop(gone, None)
    return {
        name: policy for name in names if (policy := _load_policy(conn, cache, name)) is not None
    }


def _load_policy(conn: Connection, cache: PolicyCache, namespace: str) -> AlertPolicy | None:
    """Build a namespace's policy, reusing the cached parts that have not changed.

    An unreadable rule, silence or board is skipped, so that it cannot block all alerts.
    """
    before, space = cache.get(namespace), {"space": sanitize_text(namespace)}
    known, stamps = {} if before is None else before.parts, None
    if before is not None and len(known) > FEW_DOCUMENTS:
        # A large policy may have 20 MB. Compare the versions of its documents, and read only those
        # that have changed.
        stamps = frozenset(filter(None, (conn.scalar(_STAMPS, space) or "").split(",")))
    if before is None or before.stamps is None or stamps is None:
        rows, parts = conn.execute(_OF_NAMESPACE, space).all(), {}
    elif changed := _find_changed_names(before.policy, stamps ^ before.stamps):
        chunks = sorted_chunks(changed)
        rows = [
            row for names in chunks for row in conn.execute(_BY_NAMES, space | {"names": names})
        ]
        parts = {key: part for key, part in known.items() if key[1] not in changed}
    else:
        return before.policy
    for kind, name, enabled, data in rows:
        if kind == DocumentKind.CHANNEL:
            channel = load_json(data)
            parts[kind, name] = (
                0,
                RoutableChannel(
                    name=name,
                    default=bool(channel.get("default")),
                    enabled=bool(enabled),
                    is_program=channel.get("kind") == "webhook",
                    is_pager=channel.get("kind") in {"pagerduty", "opsgenie"},
                ),
            )
        elif enabled:
            hashed, part = known.get((kind, name), (None, None))
            if hashed == hash(data) or (part := _parse_document(kind, name, data)) is not None:
                parts[kind, name] = hash(data), part
    if not parts and not rows:
        cache.pop(namespace, None)
        return None
    by_kind: dict[str, list[Any]] = defaultdict(list)
    for key in sorted(parts):
        by_kind[key[0]].append(parts[key][1])
    rules = by_kind[DocumentKind.RULE]
    policy = AlertPolicy(
        rules=tuple(sorted(rules, key=lambda rule: (rule.position, rule.name))),
        silences=tuple(by_kind[DocumentKind.SILENCE]),
        boards=tuple(by_kind[DocumentKind.BOARD]),
        channels=tuple(by_kind[DocumentKind.CHANNEL]),
    )
    if before is not None and parts == known:
        # Nothing has changed, so keep the old policy object, whose index of patterns is slow to
        # build.
        policy = before.policy
    cache[namespace] = CachedPolicy(policy, parts, stamps)
    return policy


def _find_changed_names(policy: AlertPolicy, stamps: Iterable[str]) -> set[str]:
    """Return the names of the rules, silences, channels and boards to read again.

    ``stamps`` has a text ``kind name version@time`` for each document that was added, edited or
    deleted since ``policy`` was loaded.
    """
    changed = [stamp.split(" ") for stamp in stamps]
    names = {name for _, name, _ in changed}
    if any(kind == DocumentKind.CALENDAR for kind, _, _ in changed):
        # An edit of a calendar changes the silences that use it without giving them a new version,
        # so read all recurring ones again.
        names.update(silence.name for silence in policy.silences if silence.recurring is not None)
    return names


def _parse_document(kind: str, name: str, text: str) -> Rule | Silence | BoardRoute | None:
    try:
        data = load_json(text)
        if kind == DocumentKind.RULE:
            return rule_from_json(name, data)
        return _parse_silence(name, data) if kind == DocumentKind.SILENCE else _parse_board(data)
    except UNREADABLE as error:
        # The log line names the document, so a traceback would add nothing.
        log.error(  # noqa: TRY400
            "document.unreadable", kind=kind, name=name, error=repr(error)
        )
        return None


def _parse_board(data: Mapping[str, Any]) -> BoardRoute:
    window = DailyWindow.parse(data["window"], timezone=data["timezone"], days=data["days"])
    return BoardRoute(channel=data["channel"], tags=tuple(data["tags"]), window=window)


def _parse_silence(name: str, data: Mapping[str, Any]) -> Silence:
    silence = silence_from_json(name, data)
    if silence.recurring is not None:
        # Raise here if this node does not know the time zone, and not later while an alert is
        # evaluated.
        zone_offsets(silence.recurring.timezone)
    return silence
