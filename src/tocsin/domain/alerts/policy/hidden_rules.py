"""Finds the rules that never apply, because an earlier one matches all that they select."""

from collections.abc import Iterator, Sequence

from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.alerts.policy.name_patterns import matches_any
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.domain.alerts.policy.selectors import SelectorIndex, SubjectSelector
from tocsin.domain.alerts.subjects import named_subject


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
