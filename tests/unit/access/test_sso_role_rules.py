"""Which claims meet a role rule, and which rules are useless or unsafe."""

import pytest

from tocsin.domain.access.shared_issuers import find_open_issuer
from tocsin.domain.access.sso_role_rules import (
    admits_every_user,
    parse_role_rules,
    roles_for,
    why_never_matches,
)

GOOGLE = "https://accounts.google.com"


def rule(condition):
    return parse_role_rules(f"viewer@shop:{condition}")[0]


@pytest.mark.parametrize(
    ("condition", "claims", "matches"),
    [
        ("scope=b", {"scope": "a b"}, True),
        ("scp=b", {"scp": "a b"}, True),
        ("scp=b", {"scp": ["a", "b"]}, True),
        ("groups=b", {"groups": "a b"}, False),
        ("groups=ops", {"groups": "OPS"}, False),
        ("groups=ops", {"groups": "ops-2"}, False),
        ("sub=a*", {"sub": "ab"}, False),
        ("sub~=a?*", {"sub": "ab"}, False),
        ("sub~=a*c", {"sub": "abcd"}, False),
        ("mfa=true", {"mfa": True}, True),
        ("level=1.5", {"level": 1.5}, True),
        ("team=null", {"team": None}, False),
        ("a_b=c", {"a": {"b": "c"}}, False),
    ],
)
def test_a_claim_is_compared_in_full_and_only_scopes_are_split(condition, claims, matches):
    assert rule(condition).matches([claims]) is matches


@pytest.mark.parametrize("claim", ["email_verified", "xms_edov"])
def test_an_address_matches_in_any_case_once_it_is_verified(claim):
    matches = rule("email=Kim@a.test").matches
    values = True, "true", "1", False, "false", "0", None
    assert [value for value in values if matches([{"email": "kim@A.test", claim: value}])] == [
        True,
        "true",
        "1",
    ]
    assert not matches([{"email": "kim@a.test"}, {claim: True}])


@pytest.mark.parametrize(
    ("granted", "roles"),
    [
        ("admin@shop viewer@shop editor@shop", {"shop": "admin"}),
        ("editor@* viewer@*", {"*": "editor"}),
        ("editor@* operator@a editor@b admin@c", {"*": "editor", "c": "admin"}),
    ],
)
def test_the_highest_matching_role_applies(granted, roles):
    rules = parse_role_rules(",".join(f"{grant}:sub=kim" for grant in granted.split()))
    assert roles_for(rules, {"sub=kim"}) == roles


@pytest.mark.parametrize(
    ("condition", "is_reported"),
    [
        ("team='a'", True),
        ('team="a"', True),
        ("team='s-Hertogenbosch", False),
        ("team=a && scp=a b", True),
        ("team=a b", False),
        ("sub=a && sub=b", True),
        ("email=a && email=b", True),
        ("team=a && team=b", False),
        ("sub=ab && sub~=a*", False),
        ("iss~=* && groups=a", False),
    ],
)
def test_only_a_rule_that_no_token_can_meet_is_reported(condition, is_reported):
    assert bool(why_never_matches(rule(condition), [GOOGLE, "https://a.test"])) is is_reported


def test_issuer_and_audience_do_not_tell_users_apart():
    assert admits_every_user(rule("iss=a && aud=b"))
    assert not admits_every_user(rule("iss=a && aud=b && sub=c"))


@pytest.mark.parametrize(
    ("issuer", "claims"),
    [
        (
            "token.actions.githubusercontent.com",
            "repository repository_owner enterprise repository_owner_id workflow_ref",
        ),
        ("gitlab.com/", "namespace_path namespace_id project_path project_id groups nickname"),
        ("agent.buildkite.com", "organization_slug organization_id pipeline_id cluster_id"),
        (
            "app.eu.terraform.io",
            "terraform_organization_name terraform_project_id terraform_workspace_id",
        ),
        ("api.pulumi.com/oidc", "org stackId"),
        ("oidc.codefresh.io", "account_name account_id pipeline_id"),
    ],
)
def test_a_claim_at_a_shared_issuer_must_have_the_whole_owner(issuer, claims):
    for claim in claims.split():
        assert find_open_issuer(rule(f"stage=prod && {claim}=acme"), f"https://{issuer}") is None
        assert find_open_issuer(rule(f"{claim}~=acme*"), f"https://{issuer}")


def test_a_forwarded_subject_is_not_narrowed_by_issuer_audience_or_branch():
    open_to_all = "sub~=repo:* && iss=a && aud=b && ref=main"
    assert find_open_issuer(rule(open_to_all), "https://a.test")
    assert not find_open_issuer(rule(f"{open_to_all} && team=ops"), "https://a.test")
