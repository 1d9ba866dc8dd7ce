"""Sign-ins and cached keys when a provider's responses disagree, fail or change."""

from collections import Counter
from contextlib import suppress
from dataclasses import replace
from types import SimpleNamespace
from urllib.parse import parse_qsl, urlsplit

import pytest
from joserfc import jwt
from joserfc.jwk import ECKey
from msgspec import structs

from tests.support.build import HOUR, NOW
from tests.support.channels.service import Answer, answering
from tests.support.store.stores import InMemory
from tests.support.tables import table
from tocsin.domain.access.sso_role_rules import parse_role_rules
from tocsin.domain.access.sso_users import Identity
from tocsin.node.settings import Settings
from tocsin.node.sso import make_sso
from tocsin.services.access.authentication import SignInService
from tocsin.services.access.sso_errors import InvalidToken, NoRole, ProviderUnavailable
from tocsin.services.common.ids import Uuid7

RULES = "viewer@shop:groups=shop, admin@shop:groups=shop && title=lead"
SECONDS = NOW // 1_000


class Provider:
    """A scripted provider, and the single sign-on that uses it."""

    def __init__(self, service, store):
        url, self.asked, self.elapsed = service.url, service.asked, 0
        self.claims = {"iss": url, "aud": "tocsin", "sub": "kim", "exp": SECONDS, "groups": "shop"}
        self.metadata = {"issuer": url, "jwks_uri": f"{url}/keys"} | {
            f"{name}_endpoint": f"{url}/{name}" for name in ("authorization", "token", "userinfo")
        }
        self.answers = {"/.well-known/openid-configuration": Answer(200, self.metadata)}
        self.rotate()
        clock = SimpleNamespace(now=lambda: NOW, monotonic=lambda: self.elapsed)
        sessions = SignInService(store=store, now=clock.now, new_id=Uuid7(clock.now), lifetime=HOUR)
        settings = Settings(
            public_url="https://tocsin.test",
            oidc_issuer=url,
            oidc_client_id="tocsin",
            oidc_client_secret="secret",
            oidc_audience="tocsin",
            oidc_roles=RULES,
        )
        self.sso = make_sso(settings, sessions, clock)

    def rotate(self):
        self.key = ECKey.generate_key(auto_kid=True)
        self.answers["/keys"] = Answer(
            200, {"keys": [{"kty": "new"}, self.key.as_dict(private=False)]}
        )

    def sign(self, **claims):
        return jwt.encode({"alg": "ES256", "kid": self.key.kid}, self.claims | claims, self.key)

    async def sign_in(self, **claims):
        """Return the identity in the new session."""
        url, state, verifier = await self.sso.begin_sign_in()
        nonce = dict(parse_qsl(urlsplit(url).query))["nonce"]
        self.answers.setdefault(
            "/token", Answer(200, {"id_token": self.sign(**{"nonce": nonce} | claims)})
        )
        try:
            token = await self.sso.complete_sign_in(
                code="c", state=state, verifier=verifier, address=""
            )
        finally:
            del self.answers["/token"]
        _, self.session = await self.sso.sessions.authenticate_session(token)
        return Identity.decode(self.session.identity)


@pytest.fixture
async def provider(monkeypatch):
    monkeypatch.setenv("no_proxy", "*")
    store = InMemory()
    with answering(lambda asked: made.answers.get(asked.path, Answer(503, {}))) as service:
        made = Provider(service, store)
        yield made
    await store.close()


@pytest.mark.parametrize(
    ("userinfo", "role"),
    [
        (Answer(200, {"sub": "kim", "title": "lead"}), "admin"),
        (Answer(200, {"sub": "another", "title": "lead"}), "viewer"),
        (Answer(503, {"sub": "kim", "title": "lead"}), "viewer"),
    ],
)
async def test_userinfo_adds_claims_only_for_the_same_subject(provider, userinfo, role):
    provider.answers["/userinfo"] = userinfo
    assert provider.sso.user_from_session(await provider.sign_in()).roles == {"shop": role}


async def test_a_verified_address_is_preferred(provider):
    provider.answers["/userinfo"] = Answer(
        200, {"sub": "kim", "email": "kim@a.test", "email_verified": True}
    )
    identity = await provider.sign_in(email="boss@a.test", email_verified=False)
    assert (identity.name, identity.email, identity.email_verified) == (
        "kim@a.test",
        "kim@a.test",
        True,
    )


@table(
    ("claims", "answers", "error", "reason"),
    {
        "the token is for another sign-in": ({"nonce": "another"}, {}, InvalidToken, "nonce"),
        "the token is for another client": ({"azp": "another"}, {}, InvalidToken, "azp"),
        "a code works only once": (
            {},
            {"/token": Answer(400, {"error": "invalid_grant"})},
            InvalidToken,
            "was used",
        ),
        "without keys no token can be checked": (
            {},
            {"/keys": Answer(200, {"keys": []})},
            ProviderUnavailable,
            "no usable",
        ),
        "missing claims need the userinfo endpoint": (
            {"groups": []},
            {},
            ProviderUnavailable,
            "userinfo returned 503",
        ),
        "groups that the provider omits grant no role": (
            {"groups": [], "hasgroups": True},
            {"/userinfo": Answer(200, {"sub": "kim"})},
            NoRole,
            "omitted",
        ),
    },
)
async def test_a_failed_sign_in_names_its_cause(provider, claims, answers, error, reason):
    provider.answers |= answers
    with pytest.raises(error, match=reason):
        await provider.sign_in(**claims)


async def test_the_state_of_another_sign_in_is_refused(provider):
    (_, state, _), (_, _, verifier) = [await provider.sso.begin_sign_in() for _ in range(2)]
    with pytest.raises(InvalidToken, match="elsewhere"):
        await provider.sso.complete_sign_in(code="c", state=state, verifier=verifier, address="")


async def test_metadata_of_another_issuer_is_refused(provider):
    provider.metadata["issuer"] += "/other"
    with pytest.raises(ProviderUnavailable, match="is configured"):
        await provider.sso.begin_sign_in()


@pytest.mark.parametrize(("methods", "in_body"), [(None, False), (["client_secret_post"], True)])
async def test_the_client_secret_is_sent_as_the_provider_supports(provider, methods, in_body):
    provider.metadata["token_endpoint_auth_methods_supported"] = methods
    await provider.sign_in()
    [request] = [asked for asked in provider.asked if asked.path == "/token"]
    assert (b"client_secret=secret" in request.raw) is in_body
    assert ("authorization" in request.headers) is not in_body


async def test_clocks_may_differ_by_a_minute(provider):
    assert await provider.sso.user_from_jwt(provider.sign(exp=SECONDS - 59))
    with pytest.raises(InvalidToken, match="expired"):
        await provider.sso.user_from_jwt(provider.sign(exp=SECONDS - 61))


async def test_a_new_key_is_accepted_at_once_and_a_removed_one_for_five_minutes(provider):
    await provider.sso.user_from_jwt(provider.sign())
    provider.rotate()
    provider.elapsed, token = 10, provider.sign()
    assert await provider.sso.user_from_jwt(token)
    provider.rotate()
    for elapsed, is_fresh in ((309, False), (310, True)):
        provider.elapsed = elapsed
        [key] = await provider.sso.provider.keys()
        assert (key.kid == provider.key.kid) is is_fresh


async def test_keys_outlast_an_outage_of_less_than_a_day(provider):
    await provider.sso.user_from_jwt(provider.sign())
    provider.answers.clear()
    provider.elapsed = 86_390
    assert await provider.sso.user_from_jwt(provider.sign())
    provider.elapsed = 86_400
    with pytest.raises(ProviderUnavailable):
        await provider.sso.user_from_jwt(provider.sign())


async def test_a_session_of_a_former_main_issuer_has_no_user(provider):
    sso = replace(provider.sso, rules=parse_role_rules("viewer@shop:iss~=* && groups=shop"))
    provider.sso = sso
    del provider.metadata["userinfo_endpoint"]
    identity = await provider.sign_in()
    assert sso.user_from_session(identity)
    assert sso.user_from_session(structs.replace(identity, issuer="https://former.test")) is None


@pytest.mark.parametrize(
    ("claims", "name"),
    [
        ({"email": "k@a.test", "preferred_username": "k"}, "k@a.test"),
        ({"email": "k@a.test", "email_verified": "false"}, "kim"),
        ({"preferred_username": "k", "name": "Kim"}, "k"),
        ({"preferred_username": "k" * 256, "name": "K" * 255}, "K" * 255),
        ({"name": "Kim\n"}, "kim"),
    ],
    ids=["address", "unverified", "user name", "long", "unprintable"],
)
async def test_a_user_is_named_by_the_first_usable_claim(provider, claims, name):
    assert (await provider.sso.user_from_jwt(provider.sign(**claims))).name == name


async def test_a_client_id_replaces_only_the_missing_audience_of_an_access_token(provider):
    del provider.claims["aud"]
    provider.claims["client_id"] = "tocsin"
    for claims in ({"aud": ["other", "tocsin"]}, {"token_use": "access"}):
        assert await provider.sso.user_from_jwt(provider.sign(**claims))
    for claims in ({"token_use": "id"}, {"token_use": "access", "aud": "other"}):
        with pytest.raises(InvalidToken, match="'aud'"):
            await provider.sso.user_from_jwt(provider.sign(**claims))


async def test_a_session_lasts_eight_hours_whatever_that_of_a_key_does(provider):
    await provider.sign_in()
    assert provider.session.expires_at == NOW + 8 * HOUR


async def test_a_provider_is_used_again_after_its_outage(provider):
    answers, provider.answers = provider.answers, {}
    with pytest.raises(ProviderUnavailable):
        await provider.sso.begin_sign_in()
    provider.answers, provider.elapsed = answers, 10
    assert await provider.sso.begin_sign_in()


async def test_a_browser_is_sent_only_to_a_web_address(provider):
    provider.metadata["authorization_endpoint"] = "ftp://login.test"
    with pytest.raises(ProviderUnavailable, match="no https URL"):
        await provider.sso.begin_sign_in()


@pytest.mark.parametrize(
    ("userinfo", "claims", "is_demoted"),
    [
        (Answer(503, {}), {}, False),
        (Answer(200, {"error": "try later"}), {}, False),
        (Answer(200, {"sub": "kim"}), {"_claim_names": {"groups": "src1"}}, False),
        (Answer(200, {"sub": "kim"}), {"hasgroups": True, "groups": []}, False),
        (Answer(200, {"sub": "kim"}), {}, True),
    ],
    ids=["userinfo fails", "no claims", "overage", "overage without a role", "absent"],
)
async def test_only_claims_that_are_known_to_be_absent_demote(
    provider, userinfo, claims, is_demoted
):
    async def list_roles():
        store = provider.sso.sessions.store
        identities = [Identity.decode(one.identity) for one in await store.list_user_sessions(NOW)]
        identities += [person.identity for person in await store.list_people()]
        return Counter(provider.sso.user_from_session(one).roles["shop"] for one in identities)

    provider.answers["/userinfo"] = Answer(200, {"sub": "kim", "groups": "shop", "title": "lead"})
    await provider.sign_in()
    provider.answers["/userinfo"] = userinfo
    with suppress(NoRole):
        await provider.sign_in(**claims)
    # The first session and the person's record; the new session has only what it has shown.
    assert (await list_roles())["admin"] == (0 if is_demoted else 2)
    provider.answers["/userinfo"] = Answer(200, {"sub": "kim"})
    await provider.sign_in()
    assert (await list_roles())["admin"] == 0
