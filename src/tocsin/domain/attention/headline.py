"""The titles of the items that need attention, and the headline above them."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import NamedTuple, assert_never

from tocsin.domain.alerts.incident import Severity, SubjectKind
from tocsin.domain.attention.items import AttentionItem, AttentionKind
from tocsin.domain.attention.pauses import SILENCE
from tocsin.domain.wording.phrases import count_noun, join_names, list_names
from tocsin.domain.wording.reasons import UNLISTED_WORDS
from tocsin.domain.wording.subjects import add_host

_RETRIES_NAMED = 3


class Level(StrEnum):
    """How a namespace is doing."""

    CRITICAL = "critical"
    WARNING = "warning"
    OK = "ok"
    QUIET = "quiet"
    """Nothing is wrong, but nothing is active either."""


class Headline(NamedTuple):
    """The state of a namespace in one line, and a sentence more."""

    level: Level
    title: str
    detail: str


@dataclass(frozen=True, kw_only=True, slots=True)
class Overview:
    """All that is wrong in a namespace, as far as one key may see it."""

    items: Sequence[AttentionItem]
    """One for each trouble, most urgent first."""
    unlisted: Mapping[str, Sequence[str]]
    """By health, the names of the unhealthy jobs and monitors that no item is about."""
    jobs: Mapping[str, int]
    monitors: Mapping[str, int]
    """How many have each health."""
    retrying: Sequence[str] = ()
    """The names of the jobs whose unfinished run has failed an attempt, newest first."""
    is_limited: bool = False
    """Whether the key sees only some tags."""

    @property
    def troubles(self) -> list[AttentionItem]:
        """The items, without the excused ones and the quiet one about pauses."""
        return [
            item
            for item in self.items
            if item.kind is not AttentionKind.PAUSED and not item.is_excused
        ]


def format_item_title(item: AttentionItem) -> str:
    """Say what an item is about, without times."""
    name = "".join(named.title or named.name for named in item.subjects[:1])
    others = max(0, len(item.subjects) - 1) + item.more
    match item.kind:
        case AttentionKind.CHANNEL:
            return f"Cannot notify the channel {name}"
        case AttentionKind.INCIDENT | AttentionKind.DOWN:
            if not item.subjects:
                return f"Incident {item.incident}"
            if item.subjects[0].kind == SubjectKind.COMPONENT:
                return f"{name}, and {others:,} more" if others else name
            predicate = "{have} stopped running" if item.missed_since else item.words.predicate
            names = [named.title or named.name for named in item.subjects]
            return add_host(_say(names, item.more, predicate), item.host)
        case AttentionKind.UNDONE:
            return f"{name} has {count_noun(item.count, 'run')} undone"
        case AttentionKind.PAUSED:
            names = [
                f"the silence {named.name}" if named.kind == SILENCE else named.name
                for named in item.subjects
            ]
            return f"{item.count:,} paused for over a week: {join_names(names, item.more)}"
    assert_never(item.kind)


def build_headline(overview: Overview) -> Headline:
    """Sum up a namespace. It is green only if nothing is listed, down, unknown or overdue."""
    troubles = overview.troubles
    unlisted = [
        (health, names) for health in UNLISTED_WORDS if (names := overview.unlisted.get(health, ()))
    ]
    if troubles:
        is_critical = any(
            item.severity is Severity.CRITICAL and not item.is_handled for item in troubles
        )
        level = Level.CRITICAL if is_critical else Level.WARNING
        title = f"{len(troubles):,} problems need attention"
        if len(troubles) == 1:
            title = format_item_title(troubles[0])
        detail = _describe_acknowledgements(troubles)
    elif unlisted:
        health, names = unlisted.pop(0)
        predicate, detail = UNLISTED_WORDS[health]
        level, title = Level.WARNING, _say(names[:1], len(names) - 1, predicate)
    else:
        return _describe_healthy(overview)
    if unlisted:
        counts = ", ".join(f"{len(names):,} {health}" for health, names in unlisted)
        detail = f"{detail} Not listed: {counts}.".lstrip()
    return Headline(level, title, detail)


def _say(names: Sequence[str], more: int, predicate: str) -> str:
    verbs = {"be": "are", "have": "have"} if more or names[1:] else {"be": "is", "have": "has"}
    return f"{list_names(names, more)} {predicate.format_map(verbs)}"


def _describe_acknowledgements(troubles: Sequence[AttentionItem]) -> str:
    incidents = [item for item in troubles if item.incident is not None]
    acknowledged = sum(item.acknowledged for item in incidents)
    if not incidents:
        return ""
    if acknowledged == len(troubles):
        return "Acknowledged."
    if not acknowledged:
        return "Not acknowledged yet."
    return f"{acknowledged:,} of {len(troubles):,} acknowledged."


def _describe_retries(names: Sequence[str]) -> str:
    # Only the newest runs are read, so the others cannot be counted.
    named = [*names[:_RETRIES_NAMED], "more"] if names[_RETRIES_NAMED:] else names
    return f"Retrying {list_names(named)}."


def _describe_healthy(overview: Overview) -> Headline:
    kinds = {"job": overview.jobs, "monitor": overview.monitors}
    active = [
        count_noun(count, f"active {noun}")
        for noun, counts in kinds.items()
        if (count := sum(counts.values()) - counts.get("paused", 0) - counts.get("ended", 0))
    ]
    paused = [
        count_noun(count, noun)
        for noun, counts in kinds.items()
        if (count := counts.get("paused", 0))
    ]
    sentences = [_describe_retries(overview.retrying)] if overview.retrying else []
    if active:
        sentences.append(f"{' and '.join(active)}.")
    if paused:
        sentences.append(f"{' and '.join(paused)} paused.")
    if silenced := sum(item.is_excused and item.silenced for item in overview.items):
        sentences.append(f"{count_noun(silenced, 'problem')} silenced.")
    if overview.is_limited:
        sentences.append("You see only the jobs and monitors with your tags.")
    detail = " ".join(sentences)
    if active:
        is_all_well = not (overview.is_limited or overview.retrying)
        title = "All systems operational" if is_all_well else "Nothing is down"
        return Headline(Level.OK, title, detail)
    if detail or overview.jobs.get("ended"):
        return Headline(Level.QUIET, "Nothing is active", detail or "All jobs have ended.")
    return Headline(Level.QUIET, "No jobs or monitors yet", "")
