"""Roles add up action by action: none takes away what another gives, or borrows its reach."""

import random
from itertools import product

import pytest

from tocsin.domain.access.permissions import ROLE_ACTIONS, Action, Grant, Role
from tocsin.domain.access.roles import Roles, is_demotion
from tocsin.domain.access.sso_role_rules import parse_role_rules, roles_for


def roles(text):
    return roles_for(
        parse_role_rules(",".join(f"{rule}:sub=a" for rule in text.split())), {"sub=a"}
    )


def may(held, action, tag, namespace="shop"):
    grant = held.grant_for(namespace, action)
    return grant.allows_namespace(namespace) and grant.allows(action) and grant.allows_tags([tag])


CASES = {
    # The rules, the tags that they read, and those that they run, of a, b and c.
    "a limit hides the rest": ("operator@shop/a", "a", "a"),
    "a viewer who is given a job reads the rest": ("viewer@shop operator@shop/a", "abc", "a"),
    "also a viewer of all namespaces": ("viewer@* operator@shop/a", "abc", "a"),
    "an unlimited rule wins": ("operator@shop/a operator@shop", "abc", "abc"),
    "also from all namespaces": ("operator@shop/a editor@*", "abc", "abc"),
    "equal roles unite their tags": ("operator@shop/a operator@shop/b", "ab", "ab"),
    "a limited viewer lends no reach": ("viewer@shop/b operator@shop/a", "ab", "a"),
    "a limited role everywhere covers no viewer": ("operator@*/a viewer@shop", "abc", "a"),
    "nor does another namespace lend its reach": ("operator@data viewer@shop/a", "a", ""),
}


@pytest.mark.parametrize(("rules", "read", "run"), CASES.values(), ids=CASES)
def test_what_rules_allow_together(rules, read, run):
    held = roles(rules)
    assert "".join(tag for tag in "abc" if may(held, Action.READ, tag)) == read
    assert "".join(tag for tag in "abc" if may(held, Action.TRIGGER, tag)) == run


def random_grant(rng):
    role, namespace = rng.choice(list(Role)), rng.choice(["*", "shop", "data"])
    if role not in {Role.VIEWER, Role.OPERATOR} and rng.random() < 0.3:
        return Grant(role=role, namespace=namespace)
    role = Role.VIEWER if role is Role.VIEWER else Role.OPERATOR
    tags = frozenset(rng.sample("abc", rng.randint(0, 2))) or None
    chosen = frozenset(rng.sample(sorted(ROLE_ACTIONS[Role.OPERATOR]), rng.randint(0, 3)))
    actions = chosen | {Action.READ} if chosen else None
    return Grant(role=role, namespace=namespace, tags=tags, actions=actions)


def allowed_by_one(grants):
    return {
        (namespace, action, tag)
        for namespace, action, tag in product(("shop", "data", "new"), Action, "abcd")
        for grant in grants
        if grant.allows_namespace(namespace) and grant.allows(action) and grant.allows_tags([tag])
    }


@pytest.mark.parametrize("seed", range(5))
def test_roles_allow_exactly_what_a_single_one_allows(seed):
    rng, earlier = random.Random(seed), []
    for _ in range(60):
        grants = [random_grant(rng) for _ in range(rng.randint(1, 4))]
        held, expected = Roles(grants), allowed_by_one(grants)
        for namespace, action in product(("shop", "data", "new"), Action):
            given = allowed_by_one([held.grant_for(namespace, action)])
            assert given <= expected, "a request's further actions borrow no reach"
            assert {own for own in expected if own[:2] == (namespace, action)} <= given
        assert is_demotion(Roles(earlier), held) is (not allowed_by_one(earlier) <= expected)
        earlier = grants


@pytest.mark.parametrize(
    ("text", "tag", "condition"),
    [
        pytest.param("operator@shop/support:groups=a", "support", "groups=a", id="plain"),
        pytest.param(
            r"viewer@*/team\:pay:cognito:groups=a", "team:pay", "cognito:groups=a", id="colons"
        ),
        pytest.param(
            "viewer@shop:https://a.test/roles=b/c", None, "https://a.test/roles=b/c", id="slashes"
        ),
    ],
)
def test_a_rule_is_read_and_written_back(text, tag, condition):
    (rule,) = parse_role_rules(text)
    assert (rule.tag, rule.condition, str(rule)) == (tag, condition, text)


@pytest.mark.parametrize("text", ["editor@shop/a:sub=b", "admin@*/a:sub=b", "viewer@shop/:sub=b"])
def test_a_rule_that_would_not_limit_is_refused(text):
    with pytest.raises(ValueError, match=r"viewer or operator|is not ROLE"):
        parse_role_rules(text)
