"""The JSON of the items that need attention, for the API and for webhooks."""

from typing import Any

from tocsin.domain.alerts.incident import awaited_json
from tocsin.domain.alerts.incident_title import MAX_NAMES
from tocsin.domain.attention.headline import format_item_title
from tocsin.domain.attention.items import AttentionItem, AttentionKind
from tocsin.domain.instant import format_instant, format_optional
from tocsin.domain.wording.alert_types import describe_problem
from tocsin.domain.wording.phrases import phrase_json


def item_json(item: AttentionItem) -> dict[str, Any]:
    """Render an item of the plain list, whose names include the jobs that wait."""
    names = [*item.names, *(job.name for job in item.waiting)]
    return {
        "kind": item.kind.value,
        "severity": item.severity.value,
        "incident": item.incident,
        "names": names[:MAX_NAMES],
        "titles": list(item.titles),
        "more": item.more + len(names[MAX_NAMES:]),
        "problem": item.problem,
        "count": item.count,
        "error": item.error,
        "waits_for_parent": item.waits_for_parent,
        **awaited_json(item.awaited),
        "since": format_instant(item.since),
        "missed_since": format_optional(item.missed_since),
        "acknowledged": item.acknowledged,
        "silenced": item.silenced,
        "muted": item.muted,
    }


def trouble_json(item: AttentionItem) -> dict[str, Any]:
    """Render an item of the merged list."""
    phrase = describe_problem(item.words, item.since, item.count, item.missed_since)
    return item_json(item) | {
        "id": item.id,
        "title": format_item_title(item),
        "label": item.words.label,
        "phrase": phrase_json(phrase) if item.kind is AttentionKind.DOWN else [],
        "names": list(item.names),
        "more": item.more,
        "subjects": [
            {"kind": kind, "id": key, "name": name} for kind, key, name, _ in item.subjects
        ],
        "undone": item.undone,
        "waiting": [job.name for job in item.waiting[:MAX_NAMES]],
        "more_waiting": len(item.waiting[MAX_NAMES:]),
    }
