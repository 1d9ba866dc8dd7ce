"""Finds the rules that an earlier one hides, by matching all or part of what they select."""

from collections.abc import Collection, Iterator, Sequence
from itertools import islice, product
from typing import NamedTuple

from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.alerts.policy.name_patterns import matches_any
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.domain.alerts.policy.selectors import SelectorIndex, SubjectSelector
from tocsin.domain.alerts.subjects import named_subject

MAX_PARTS = 3
"""How many hidden parts of a rule are reported."""

MAX_EXAMPLES = 10
"""How many of a rule's names are looked up in earlier rules. A policy can have 200,000 names."""


class HiddenPart(NamedTuple):
    """Subjects that a rule selects, but to which an earlier rule applies."""

    subjects: SubjectSelector
    earlier: Rule


def find_hiding_rules(rules: Sequence[Rule]) -> Iterator[tuple[Rule, Rule | None]]:
    """Yield each enabled rule in their order, with the first earlier one that hides it, if any."""
    rules = sorted(rules, key=lambda rule: (rule.position, rule.name))
    index = SelectorIndex([rule.scope for rule in rules])
    for position, rule in enumerate(rules):
        scope = rule.scope
        # A rule that hides it must match this example of what it selects.
        kind, name = (*scope.kinds, SubjectKind.JOB)[0], (*scope.names, "")[0]
        matching = index.find_matching(named_subject(kind, "", name, scope.tags[:1]))
        earlier = (rules[found] for found in matching if found < position)
        yield rule, next((other for other in earlier if _includes(other.scope, scope)), None)


def find_hidden_parts(
    rules: Sequence[Rule], wanted: Collection[str]
) -> Iterator[tuple[Rule, list[HiddenPart]]]:
    """Yield each of the ``wanted`` rules with what earlier ones take of the subjects it asks for.

    An exception before a general rule is the usual order. So a rule without tags and names has no
    hidden parts, and a tag or name counts only if the later rule has it too.
    """
    rules = sorted(rules, key=lambda rule: (rule.position, rule.name))
    index = SelectorIndex([rule.scope for rule in rules])
    for position, rule in enumerate(rules):
        scope = rule.scope
        if rule.name not in wanted or not (scope.tags or scope.names):
            continue
        examples = product(scope.kinds or SubjectKind, scope.names[:MAX_EXAMPLES] or [""])
        matching = {
            found
            for kind, name in examples
            for found in index.find_matching(named_subject(kind, "", name, scope.tags))
        }
        parts = (
            HiddenPart(shared, rules[found])
            for found in sorted(matching)
            if found < position and (shared := _find_shared(rules[found].scope, scope))
        )
        yield rule, list(islice(parts, MAX_PARTS))


def _find_shared(earlier: SubjectSelector, later: SubjectSelector) -> SubjectSelector | None:
    """Return the kinds, tags and names to which ``earlier`` narrows ``later``, if any are left."""
    kinds = tuple(kind for kind in later.kinds or SubjectKind if kind in earlier.kinds)
    tags = tuple(tag for tag in later.tags if tag in earlier.tags)
    patterns = () if "*" in earlier.names else earlier.names
    names = tuple(name for name in later.names[:MAX_EXAMPLES] if _covers(patterns, name))
    if (earlier.kinds and not kinds) or (earlier.tags and not tags) or (patterns and not names):
        return None
    return SubjectSelector(kinds=kinds, tags=tags, names=names if patterns else ())


def _includes(wide: SubjectSelector, narrow: SubjectSelector) -> bool:
    return (
        set(narrow.kinds or SubjectKind) <= set(wide.kinds or SubjectKind)
        and (not wide.tags or (bool(narrow.tags) and set(narrow.tags) <= set(wide.tags)))
        and (not wide.names or all(_covers(wide.names, name) for name in narrow.names or ["*"]))
    )


def _covers(patterns: Sequence[str], pattern: str) -> bool:
    """Whether some patterns certainly match every name that another one does."""
    if pattern in patterns or "*" in patterns:
        return True
    if not set("*?[").isdisjoint(pattern):
        # Only a `*` stands for whatever the other's wildcards do.
        plain = [wide for wide in patterns if set("?[").isdisjoint(wide)]
        return "[" not in pattern and matches_any(pattern, plain)
    return matches_any(pattern, patterns)
