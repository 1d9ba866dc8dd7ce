"""The manual's settings for each provider, with tokens shaped as that provider documents them."""

import time
from pathlib import Path
from types import SimpleNamespace

import pytest
from joserfc import jwt
from joserfc.jwk import ECKey, KeySet
from structlog.testing import capture_logs

from tests.api.harness import serving
from tests.integration.access.sso import JOB, ROLES, SESSION
from tests.project.manual.pages import blocks
from tests.support.processes.process import now_ms
from tests.support.store.stores import InMemory
from tocsin.api.auth.authenticator import KeyAuthenticator
from tocsin.domain.access.sso_role_rules import parse_role_rules
from tocsin.node.settings import Settings
from tocsin.node.sso import check_role_rules, make_sso
from tocsin.services.access.oidc_provider import OidcProvider
from tocsin.services.access.sso_errors import InvalidToken, NoRole

KEY = ECKey.generate_key(auto_kid=True)
CLOCK = SimpleNamespace(now=now_ms, monotonic=time.monotonic)
MAIN, GITHUB = "https://login.example.com", "https://token.actions.githubusercontent.com"

RECIPES = {
    text.splitlines()[0].removeprefix("# "): {
        name.removeprefix("TOCSIN_").lower(): value
        for name, value in (line.split("=", 1) for line in text.splitlines()[1:])
    }
    for _, text in blocks((Path(__file__).parents[3] / "docs/operations/sso.md").read_text())
    if text.startswith("# ")
}
WORKFLOW = {
    "iss": GITHUB,
    "aud": "https://tocsin.example.com",
    "sub": "repo:acme/shop:ref:refs/heads/main",
    "repository": "acme/shop",
    "ref": "refs/heads/main",
}
ADMIN, EDITOR = {"*": "admin"}, {"shop": "editor"}
CASES = [
    ("GitHub Actions", WORKFLOW, EDITOR),
    ("GitHub Actions", {"groups": ["platform"]}, ADMIN),
    ("GitHub Actions", WORKFLOW | {"groups": ["platform"]}, EDITOR),
    ("GitHub Actions", WORKFLOW | {"repository": "acme-fork/shop"}, NoRole),
    ("GitHub Actions", WORKFLOW | {"ref": "refs/pull/1/merge"}, NoRole),
    ("GitHub Actions", WORKFLOW | {"aud": "CLIENT_ID"}, InvalidToken),
    ("GitHub Actions", {"repository": "acme/shop", "ref": "refs/heads/main"}, NoRole),
    ("Entra ID", {"ver": "2.0", "roles": ["Tocsin.Admin"]}, ADMIN),
    ("Entra ID", {"iss": "https://sts.windows.net/TENANT_ID/", "roles": ["x"]}, InvalidToken),
    ("Google", {"hd": "example.com"}, {"*": "viewer"}),
    ("Google", {"email": "ops@example.com", "email_verified": True}, ADMIN),
    ("Google", {"email": "a@gmail.com", "email_verified": True}, NoRole),
    ("Okta", {"groups": ["Everyone", "platform"]}, ADMIN),
    ("Okta", {"aud": "api://default", "scp": ["tocsin.write"]}, EDITOR),
    ("Auth0", {"https://example.com/app": {"roles": ["platform"]}}, ADMIN),
    ("Keycloak", {"resource_access": {"tocsin.example.com": {"roles": ["admin"]}}}, ADMIN),
    ("Cognito", {"token_use": "id", "cognito:groups": ["platform"]}, ADMIN),
    *(
        ("Cognito", {"aud": None, "scope": "tocsin/write"} | claims, result)
        for claims, result in (
            ({"token_use": "access", "client_id": "PROGRAM_CLIENT_ID"}, EDITOR),
            ({"token_use": "access", "client_id": "another"}, InvalidToken),
            ({"client_id": "PROGRAM_CLIENT_ID"}, InvalidToken),
        )
    ),
]


@pytest.fixture(autouse=True)
def published_keys(monkeypatch):
    async def keys(self, reload=False):
        return KeySet([KEY])

    monkeypatch.setattr(OidcProvider, "keys", keys)


def configure(**values):
    return make_sso(Settings(**{"oidc_issuer": MAIN, "oidc_audience": "a"} | values), None, CLOCK)


def sign(**claims):
    claims = {"iss": MAIN, "aud": "a", "sub": "u1", "exp": int(time.time()) + 600} | claims
    present = {name: value for name, value in claims.items() if value is not None}
    return jwt.encode({"alg": "ES256", "kid": KEY.kid}, present, KEY)


async def user_of(sso, claims):
    return await sso.user_from_jwt(sign(**claims))


@pytest.mark.parametrize(("provider", "claims", "expected"), CASES)
async def test_the_settings_of_the_manual(provider, claims, expected):
    assert {case[0] for case in CASES} == RECIPES.keys()
    recipe = RECIPES[provider]
    # The client's id is accepted as an audience too, to check the claims of ID tokens.
    audiences = f"{recipe['oidc_client_id']},{recipe.get('oidc_audience', '')}"
    with capture_logs() as logged:
        sso = configure(**recipe | {"oidc_audience": audiences, "public_url": "https://t.test"})
    assert logged == []
    claims = {"iss": recipe["oidc_issuer"], "aud": recipe["oidc_client_id"]} | claims
    if isinstance(expected, dict):
        assert (await user_of(sso, claims)).roles == expected
    else:
        with pytest.raises(expected):
            await user_of(sso, claims)


@pytest.mark.parametrize(
    ("condition", "matching", "other"),
    [
        (
            "kubernetes.io.namespace=shop",
            {"kubernetes.io": {"namespace": "shop"}},
            {"kubernetes.io": "namespace=shop"},
        ),
        ("is_admin=true", {"is_admin": True}, {"is_admin": 1}),
        ("project_id=42", {"project_id": [7, 42]}, {"project_id": 420}),
        ("manager=null", {"manager": "null"}, {"manager": None}),
        ("sub~=repo:acme/*", {"sub": "repo:acme/a:ref:b"}, {"sub": "repo:acme2/a"}),
        ("sub~=[a]?*", {"sub": "[a]?b"}, {"sub": "ab"}),
        ("groups=R & D", {"groups": ["R & D"]}, {"groups": ["R", "D"]}),
        ("groups=a && groups=b", {"groups": ["b", "a"]}, {"groups": ["a"]}),
        (
            "email~=*@example.com",
            {"email": "a@example.com", "xms_edov": True},
            {"email": "a@example.com", "xms_edov": False},
        ),
        (
            "email~=*@example.org",
            {"email": "a@example.org", "xms_edov": "1"},
            {"email": "a@example.org", "xms_edov": "0"},
        ),
        (
            "email=kim.lead@Example.com",
            {"email": "Kim.Lead@example.com", "email_verified": True},
            {"email": "\N{KELVIN SIGN}im.lead@example.com", "email_verified": True},
        ),
        ("groups=ops", {"groups": ["ops"]}, {"groups": ["Ops"]}),
    ],
)
async def test_conditions(condition, matching, other):
    with capture_logs() as logged:
        sso = configure(oidc_roles=f"editor@shop:{condition}")
    assert logged == []
    assert (await user_of(sso, matching)).roles == EDITOR
    with pytest.raises(NoRole):
        await user_of(sso, other)


@pytest.mark.parametrize(
    ("claims", "reason"),
    [
        ({"email": "a@example.com"}, "email_verified"),
        ({"_claim_names": {"groups": "src1"}}, "omitted their groups"),
        ({"email": "b@example.com"}, "add a rule"),
    ],
)
async def test_a_refusal_names_its_cause(claims, reason):
    sso = configure(oidc_roles="editor@shop:email=a@example.com, editor@shop:groups=g1")
    with pytest.raises(NoRole, match=reason):
        await user_of(sso, claims)


@pytest.mark.parametrize("overage", [{"_claim_names": {"groups": "src1"}}, {"hasgroups": True}, {}])
async def test_omitted_groups_are_logged_although_another_rule_matches(overage):
    sso = configure(oidc_roles="admin@*:groups=platform, viewer@*:tid=acme")
    with capture_logs() as logged:
        assert (await user_of(sso, {"tid": "acme"} | overage)).roles == {"*": "viewer"}
    assert [entry["event"] for entry in logged] == ["oidc.groups_omitted"] * len(overage)


def test_a_rule_for_a_further_issuer_needs_a_condition():
    with pytest.raises(ValueError, match="admits every user"):
        configure(oidc_token_issuers=f"{GITHUB} a", oidc_roles=f"admin@*:iss={GITHUB} && aud=a")


SHARED_ISSUERS = {
    "https://gitlab.com": (
        "ref=main ref_protected=true project_path~=acme* namespace_path~=*/shop user_login=kim "
        "sub~=project_path:*:ref:main groups~=acme* email~=*acme.com email_verified=true",
        "project_path~=acme/* namespace_path=acme project_id=7 sub~=project_path:acme/shop:* "
        # People sign in there too.
        "groups=acme/ops groups_direct=acme https://gitlab.org/claims/groups/owner=acme sub=42 "
        "email=kim@acme.com email~=*@acme.com nickname=kim",
    ),
    "https://agent.buildkite.com": (
        "pipeline_slug=deploy sub~=organization:acme* sub~=*:organization:acme:*",
        "organization_slug=acme pipeline_id=0184 sub~=organization:acme:*",
    ),
    "https://app.terraform.io": (
        "terraform_workspace_name=live terraform_full_workspace~=organization:*:workspace:live",
        "terraform_organization_name=acme terraform_full_workspace~=organization:acme:*",
    ),
    "https://api.pulumi.com/oidc": ("sub~=pulumi:deploy:*", "sub~=pulumi:deploy:org:acme:*"),
    "https://oidc.codefresh.io": ("pipeline_name=shop/deploy", "account_id=5f sub~=account:5f:*"),
    "https://gitlab.company.example": ("", "ref=main"),
}
"""By issuer: conditions that a stranger can meet, and those that only the owner can."""


@pytest.mark.parametrize("issuer", SHARED_ISSUERS)
def test_a_rule_for_a_shared_issuer_must_name_the_owner(issuer):
    unsafe, safe = (
        [f"editor@shop:iss={issuer} && {condition}" for condition in conditions.split()]
        for conditions in SHARED_ISSUERS[issuer]
    )
    values = {"oidc_token_issuers": f"{issuer} a", "oidc_roles": ",".join(unsafe + safe)}
    assert [str(rule) for rule in configure(**values).rules] == safe
    problems = check_role_rules(Settings(oidc_issuer=MAIN, oidc_audience="a", **values))
    assert [problem.name for problem in problems] == unsafe


ANY_REPOSITORY = [
    "sub~=repo:*:ref:refs/heads/main",
    "sub~=*",
    "sub~=repo:acme*",
    "sub~=repo:*/shop:*",
    "sub=environment:production",
    "sub~=job_workflow_ref:acme/shop/*",
    "repository~=*/shop",
    "repository_owner~=acme*",
    "repository_id~=1*",
    "workflow_ref~=*/deploy.yml@*",
    "job_workflow_ref~=acme/shared/*",
    "actor=dependabot[bot]",
    "repository~=* && environment=x:repo:acme/shop",
]
OWN_REPOSITORIES = [
    "sub=repo:acme/shop:ref:refs/heads/main",
    "sub~=repo:acme/*",
    "sub~=repo:acme@*/shop@*:ref:refs/heads/main",
    "sub~=repository_owner:acme:*",
    "sub=environment:production:repository_owner_id:42",
    "sub~=repo:*:ref:refs/heads/main && repository_owner=acme",
    "repository=acme/shop",
    "repository~=acme/*",
    "repository_owner_id=42",
    "enterprise=acme && actor=deployer",
    "workflow_ref~=acme/shop/*",
]


@pytest.mark.parametrize("is_main", [True, False])
@pytest.mark.parametrize(
    "issuer",
    [
        GITHUB,
        f"{GITHUB}/acme",
        "https://token.actions.acme.ghe.com",
        "https://github.example.com/_services/token",
    ],
)
def test_a_rule_that_admits_any_repository_is_not_in_force(issuer, is_main):
    unsafe = [*ANY_REPOSITORY, "ref=refs/heads/main", *["aud=a"] * is_main]
    prefix = "editor@shop:" if is_main else f"editor@shop:iss={issuer} && "
    values = {"oidc_issuer": issuer} if is_main else {"oidc_token_issuers": f"{issuer} a"}
    values["oidc_roles"] = ",".join(prefix + rule for rule in (*unsafe, *OWN_REPOSITORIES))
    assert [
        str(rule).removeprefix(prefix) for rule in configure(**values).rules
    ] == OWN_REPOSITORIES
    problems = check_role_rules(Settings(**{"oidc_issuer": MAIN, "oidc_audience": "a"} | values))
    assert [problem.name.removeprefix(prefix) for problem in problems] == unsafe


@pytest.mark.parametrize("issuer", [GITHUB, MAIN])
async def test_the_workflow_of_a_stranger_gets_no_role(issuer):
    rules = "admin@*:sub~=repo:*:ref:refs/heads/main, editor@shop:sub~=repo:acme/*"
    sso, own = (
        configure(oidc_issuer=issuer, oidc_roles=rules),
        WORKFLOW | {"iss": issuer, "aud": "a"},
    )
    assert (await user_of(sso, own)).roles == EDITOR
    with pytest.raises(NoRole):
        await user_of(sso, own | {"sub": "repo:stranger/shop:ref:refs/heads/main"})


async def test_users_of_two_issuers_are_never_the_same_actor():
    sso = configure(
        oidc_token_issuers=f"{GITHUB} a",
        oidc_roles=f"viewer@*:sub=u1, viewer@*:iss={GITHUB} && sub=u1",
    )
    first, second = [(await user_of(sso, {"iss": one})).actor for one in (MAIN, GITHUB)]
    assert first.id != second.id
    assert first.name != second.name


@pytest.mark.parametrize(
    ("condition", "reason"),
    [
        ("sub=repo:acme/*", "write sub~=repo:acme/*"),
        (f"iss={GITHUB} && sub=a", "none of the configured issuers"),
        (f"iss={MAIN}/", "none of the configured issuers"),
        ("sub=a && sub=b", "only one sub"),
        ('groups="ops"', "quotes"),
        ("groups=a&&sub=b", "a space on each side"),
        ("scope=read write", "no spaces"),
    ],
)
def test_a_rule_that_cannot_match_is_reported_at_the_start(condition, reason):
    with capture_logs() as logged:
        configure(oidc_roles=f"viewer@*:groups=staff, editor@shop:{condition}")
    [entry] = logged
    assert entry["event"] == "oidc.rule_never_matches"
    assert entry["rule"] == f"editor@shop:{condition}"
    assert reason in entry["reason"]


@pytest.fixture
async def send():
    """Send a request with a token to a server that has ``ROLES``."""
    store, sso = InMemory(), configure(oidc_roles=ROLES)
    async with serving(store, authenticator=KeyAuthenticator(None, sso=sso), sso=sso) as api:

        def send(token, path=SESSION, body=None):
            headers = {"Authorization": f"Bearer {token}"}
            return api.client.request("POST" if body else "GET", path, json=body, headers=headers)

        yield send
    await store.close()


@pytest.mark.parametrize(
    ("claims", "roles"),
    [
        ({}, None),
        ({"groups": ["shops", "Shop", {"shop": 1}], "realm": "lead"}, None),
        ({"groups": "shop keepers"}, None),
        ({"groups": "shop"}, {"shop": "editor"}),
        ({"groups": ["staff", "support"]}, {"*": "viewer", "billing": "operator"}),
        ({"groups": ["shop"], "realm": {"roles": ["lead"]}}, {"shop": "admin"}),
        ({"email": "root@example.com"}, None),
        ({"email": "root@example.com", "email_verified": "false"}, None),
        ({"email": "root@example.com", "email_verified": True, "groups": "shop"}, {"*": "admin"}),
        ({"https://example.com/dn": ["CN=a,DC=b"]}, {"ldap": "viewer"}),
        ({"scope": "write read"}, {"api": "viewer"}),
    ],
)
async def test_claims_map_to_roles(send, claims, roles):
    response = await send(sign(sub="person", **claims))
    assert response.status_code == (200 if roles else 403)
    assert response.json().get("user", {}).get("roles") == roles


async def test_a_token_with_several_namespaces_must_name_one_to_write(send):
    def create(query="", **claims):
        return send(sign(sub="bot", **claims), f"/api/v1/jobs{query}", JOB)

    assert (await create(groups=["shop"])).status_code == 201
    for claims in (
        {"groups": ["shop", "support"]},
        {"email": "root@example.com", "email_verified": True},
    ):
        assert [error["field"] for error in (await create(**claims)).json()["errors"]] == [
            "namespace"
        ]
        assert (await create("?namespace=shop", **claims)).status_code == 201


@pytest.mark.parametrize(
    ("claims", "status"),
    [
        ({"sub": "a" * 255}, 200),
        ({"sub": "a" * 256}, 401),
        ({"sub": "a\0b"}, 401),
        ({"sub": None}, 401),
        ({"exp": None}, 401),
        ({"exp": 1}, 401),
        ({"iss": [MAIN]}, 401),
        ({"aud": ["other", "a"]}, 200),
    ],
)
async def test_a_token_needs_a_subject_an_expiry_an_issuer_and_an_audience(send, claims, status):
    assert (await send(sign(groups="shop", **claims))).status_code == status


async def test_a_route_for_all_namespaces_takes_only_the_role_in_all_of_them(send):
    lead, path = {"realm": {"roles": ["lead"]}}, "/api/v1/sessions:end"
    for token in (sign(**lead), sign(groups="staff", **lead)):
        assert (await send(token, f"{path}?namespace=shop", {"user": "kim"})).status_code == 403
    assert (await send(sign(groups="staff", **lead), "/api/v1/cluster?namespace=shop")).is_success
    root = sign(email="root@example.com", email_verified=True)
    assert (await send(root, path, {"user": "kim"})).status_code == 200


def test_a_rule_about_groups_at_google_is_reported():
    with capture_logs() as logged:
        configure(
            oidc_issuer="https://accounts.google.com", oidc_roles="viewer@*:hd=a.com && groups=b"
        )
    assert [entry["reason"] for entry in logged] == ["Google sends no groups; use hd or email"]


def test_an_issuer_must_meet_every_condition_about_it():
    [rule] = parse_role_rules("viewer@shop:iss~=https://* && iss~=*.example.com")
    assert [rule.applies_to(issuer, main=GITHUB) for issuer in (MAIN, GITHUB)] == [True, False]


async def test_an_unconfirmed_address_is_the_cause_if_any_rule_names_it():
    sso = configure(oidc_roles="viewer@*:email=a@example.com, viewer@*:email=b@example.com")
    with pytest.raises(NoRole, match="email_verified"):
        await user_of(sso, {"email": "b@example.com", "hasgroups": True})
