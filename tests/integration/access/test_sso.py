"""Single sign-on between two nodes on PostgreSQL and a real provider."""

import base64
import hmac
import json
import time
from contextlib import closing
from types import SimpleNamespace

import httpx
import pytest
from cryptography.hazmat.primitives.asymmetric.padding import PKCS1v15
from cryptography.hazmat.primitives.hashes import SHA256

from tests.integration.access.sso import (
    ACCOUNTS,
    AUDIENCE,
    JOB,
    PUBLIC_URL,
    ROLES,
    SESSION,
    Browser,
    send,
)
from tests.support.access.oidc_provider import CLIENT_SECRET, OidcProvider, new_key
from tests.support.postgres.postgres import new_database
from tests.support.processes.process import Tocsin, now_ms, wait_until
from tests.support.processes.replicas import STEADY, command
from tocsin.node.settings import Settings
from tocsin.node.sso import make_sso
from tocsin.services.access.sso_errors import InvalidToken, ProviderUnavailable


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    home = tmp_path_factory.mktemp("provider")
    with OidcProvider(home, redirect_uris=[f"{PUBLIC_URL}/sign-in"], accounts=ACCOUNTS) as provider:
        yield provider


def make_node(home, provider, *options):
    env = {
        "TOCSIN_PUBLIC_URL": PUBLIC_URL,
        "TOCSIN_OIDC_ISSUER": provider.issuer,
        "TOCSIN_OIDC_CLIENT_ID": "tocsin",
        "TOCSIN_OIDC_CLIENT_SECRET": CLIENT_SECRET,
        "TOCSIN_OIDC_AUDIENCE": AUDIENCE,
        "TOCSIN_OIDC_ROLES": ROLES,
        "TOCSIN_RATE_LIMIT": "1000/minute",
        "no_proxy": "*",
    }
    return closing(Tocsin(home, env=env | STEADY, options=options))


@pytest.fixture(scope="module")
def nodes(tmp_path_factory, provider):
    database = ("--database", new_database())
    with (
        make_node(tmp_path_factory.mktemp("a"), provider, *database) as a,
        make_node(tmp_path_factory.mktemp("b"), provider, *database) as b,
    ):
        yield a.start(), b.start()
    assert "Traceback" not in a.whole_log() + b.whole_log()


@pytest.fixture
def browser():
    with Browser(timeout=60, trust_env=False, verify=False) as client:
        yield client


def encode(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=")


def sign(provider, *, key=None, header=(), **claims):
    """Build a JWT without a JOSE library. Times are relative to now; `None` omits a claim."""
    key = key or provider.keys[0]
    header = {"alg": "RS256", "kid": key.kid, **dict(header)}
    claims = {"iss": provider.issuer, "aud": AUDIENCE, "sub": "machine", "exp": 900} | claims
    claims = {
        name: int(time.time()) + value if name in {"exp", "nbf", "iat"} else value
        for name, value in claims.items()
        if value is not None
    }
    body = b".".join(encode(json.dumps(part).encode()) for part in (header, claims))
    match header["alg"]:
        case "none":
            signature = b""
        case "HS256":
            signature = hmac.digest(key.as_pem(private=False), body, "sha256")
        case _:
            signature = key.private_key.sign(body, PKCS1v15(), SHA256())
    return (body + b"." + encode(signature)).decode()


@pytest.mark.needs("postgres")
@pytest.mark.needs("oidc-provider")
def test_a_sign_in_spans_nodes_and_the_audit_log_names_the_person(nodes, browser):
    a, b = nodes
    redirect = browser.authorize(a, "editor")
    browser.authorize(a, "editor")  # Another tab.
    assert browser.complete(b, redirect).status_code == 204
    session = browser.at(a, "GET").json()
    assert session["user"]["roles"] == {"shop": "editor", "billing": "operator"}
    assert session["namespaces"] == ["billing", "shop"]

    def create(namespace):
        return browser.at(a, "POST", f"/api/v1/jobs?namespace={namespace}", json=JOB)

    assert create("shop").json()["code"] == "csrf"
    browser.headers["Tocsin-CSRF"] = session["csrf_token"]
    assert [create(name).status_code for name in ("shop", "billing", "default")] == [201, 403, 404]

    cookie = {"Cookie": f"tocsin_session={browser.cookies['tocsin_session']}"}
    assert browser.at(b, "DELETE").status_code == 204
    wait_until(
        lambda: browser.at(a, "GET", headers=cookie).status_code == 401, "sign-out", poll=0.5
    )
    entries = a.get("/audit", actor="editor@example.com")["items"]
    assert {one["action"] for one in entries} == {"session.create", "job.create", "session.delete"}
    assert entries[0]["actor"] == {"type": "user", "id": "editor", "name": "editor@example.com"}


@pytest.mark.needs("postgres")
@pytest.mark.needs("oidc-provider")
def test_an_admin_ends_the_sessions_of_a_user_on_every_node(nodes, provider, browser):
    a, b = nodes
    browser.complete(a, browser.authorize(a, "leaver"))
    csrf = {"Tocsin-CSRF": browser.at(a, "GET").json()["csrf_token"]}
    key = {"name": "left-behind", "role": "viewer"}
    assert browser.at(a, "POST", "/api/v1/keys", json=key, headers=csrf).status_code == 201
    with Browser(timeout=60, trust_env=False, verify=False) as other:
        other.complete(a, other.authorize(a, "colleague"))
        of_one_namespace = sign(provider, sub="lead", realm={"roles": ["lead"]})
        for path, body in (("sessions", None), ("sessions:end", {"user": "leaver"})):
            assert send(b, of_one_namespace, f"/api/v1/{path}", body).status_code == 403
        assert "leaver@example.com" in command(b, "sessions", "list").stdout

        output = command(b, "sessions", "end", "Leaver@example.com").stdout
        assert "ended 1 session" in output
        assert "left-behind stays valid" in output
        wait_until(lambda: browser.at(a, "GET").status_code == 401, "the session ends", poll=0.5)
        assert other.at(a, "GET").status_code == 200
    [entry] = a.get("/audit", action="session.revoke")["items"]
    assert entry["subject"]["name"] == "leaver@example.com"


@pytest.mark.needs("postgres")
@pytest.mark.needs("oidc-provider")
def test_a_refusal_logs_what_was_received_and_expected(nodes, provider):
    token = sign(provider, aud="urn:misspelt")
    assert AUDIENCE not in send(nodes[0], token).json()["detail"]
    send(nodes[0], sign(provider, sub="person", groups=["sales"], department="a"))

    def logged(text):
        lines = nodes[0].whole_log().splitlines()
        return next((line for line in lines if "oidc.rejected" in line and text in line), None)

    assert AUDIENCE in wait_until(lambda: logged("urn:misspelt"), "the audience is logged")
    line = wait_until(lambda: logged("sales"), "the groups are logged")
    assert "department" in line
    assert "groups=shop" in line
    assert token not in nodes[0].whole_log()


@pytest.mark.exhaustive
@pytest.mark.needs("oidc-provider")
def test_a_second_issuer_and_a_secret_in_the_body(provider, browser, tmp_path):
    with OidcProvider(tmp_path) as second, make_node(tmp_path, provider) as node:
        node.env["TOCSIN_OIDC_CLIENT_ID"] = "tocsin-post"
        node.env["TOCSIN_OIDC_CLIENT_AUTH"] = "client_secret_post"
        node.env["TOCSIN_OIDC_TOKEN_ISSUERS"] = f"{second.issuer} urn:ci"
        node.env["TOCSIN_OIDC_ROLES"] += f"\neditor@ci:iss={second.issuer} && sub~=mach*"
        assert browser.complete(node.start(), browser.authorize(node, "editor")).status_code == 204
        user = send(node, second.token(resource="urn:ci")).json()["user"]
        assert user["roles"] == {"ci": "editor"}
        signed_by_the_first = sign(second, key=provider.keys[0], aud="urn:ci")
        for token in (second.token(resource=AUDIENCE), signed_by_the_first):
            assert send(node, token).status_code == 401


@pytest.mark.needs("postgres")
@pytest.mark.needs("oidc-provider")
def test_a_code_works_once_and_only_for_the_sign_in_that_requested_it(nodes, browser):
    node = nodes[0]
    first, second = browser.authorize(node, "editor"), browser.authorize(node, "editor")
    cookies = httpx.Cookies(browser.cookies)
    assert "elsewhere" in browser.complete(node, first, headers={"Cookie": "a=b"}).text
    assert browser.complete(node, first, headers={"Origin": "https://a.test"}).status_code == 403
    assert browser.complete(node, first | {"code": second["code"]}).status_code == 401
    assert "'nonce'" in browser.complete(node, browser.authorize(node, "editor", nonce="x")).text
    assert browser.at(node, "GET").status_code == 401
    assert browser.complete(node, first).status_code == 204
    browser.cookies = cookies
    assert "was used" in browser.complete(node, first).text


@pytest.mark.needs("postgres")
@pytest.mark.needs("oidc-provider")
def test_a_person_without_a_rule_gets_no_session(nodes, browser):
    response = browser.complete(nodes[0], browser.authorize(nodes[0], "guest"))
    assert (response.status_code, response.json()["code"]) == (403, "no_role")
    assert browser.at(nodes[0], "GET").status_code == 401


@pytest.mark.needs("postgres")
@pytest.mark.needs("oidc-provider")
def test_a_program_uses_a_token_from_the_provider(nodes, provider):
    output = command(nodes[0], "--key", provider.token(resource=AUDIENCE), "whoami").stdout
    assert "machine (single sign-on, operator)" in output
    assert send(nodes[0], provider.token(resource="urn:other")).status_code == 401


@pytest.mark.needs("postgres")
@pytest.mark.needs("oidc-provider")
@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"exp": -5, "nbf": 50, "iat": 50}, None),
        ({"aud": ["other", AUDIENCE], "header": {"vendor": "x" * 2_000}}, None),
        ({"exp": -65}, "expired"),
        ({"exp": None}, "'exp'"),
        ({"nbf": 120}, "not yet valid"),
        ({"iat": 120}, "in the future"),
        ({"aud": "tocsin"}, "'aud'"),
        ({"aud": None}, "'aud'"),
        ({"iss": "https://other.example.com"}, "'iss'"),
        ({"sub": None}, "'sub'"),
        ({"sub": "a\0b"}, "'sub'"),
        ({"header": {"alg": "none"}}, "'none' is not allowed"),
        ({"header": {"alg": "HS256"}}, "'HS256' is not allowed"),
        ({"header": {"alg": "ES256"}}, "token"),
        ({"header": {"alg": []}}, "token"),
        ({"header": {"crit": ["vendor"]}}, "token"),
    ],
)
def test_token_validation(nodes, provider, changes, reason):
    response = send(nodes[0], sign(provider, **changes))
    assert response.status_code == (401 if reason else 200), response.text
    assert reason is None or reason in response.json()["detail"]


@pytest.mark.needs("postgres")
@pytest.mark.needs("oidc-provider")
def test_forged_and_malformed_tokens_are_rejected(nodes, provider):
    forged = sign(provider, key=new_key(), header={"kid": provider.keys[0].kid})
    for token in (forged, "ey..", "eyJ9.e30.x", forged.partition(".")[0] + ".W10.AA"):
        assert send(nodes[0], token).status_code == 401


@pytest.mark.needs("postgres")
@pytest.mark.needs("oidc-provider")
def test_roles_of_different_namespaces_do_not_combine(nodes, provider):
    token = sign(provider, sub="lead", groups=["staff"], realm={"roles": ["lead"]})
    key = {"name": "ci", "role": "admin"}
    for path, body, status in (
        ("keys?namespace=shop", key, 201),
        ("keys?namespace=shop", key | {"namespace": "*"}, 403),
        ("keys?namespace=shop", key | {"rate_limit": "off"}, 403),
        ("keys?namespace=default", key, 403),
        ("audit", None, 403),
        ("secrets:rekey?namespace=shop", key, 403),
        ("cluster?namespace=shop", None, 200),
    ):
        assert send(nodes[0], token, f"/api/v1/{path}", body).status_code == status, (path, body)


@pytest.mark.needs("postgres")
@pytest.mark.needs("oidc-provider")
def test_a_higher_role_in_one_namespace_keeps_the_cluster_wide_figures(nodes, provider):
    def fields(path, **claims):
        body = send(nodes[0], sign(provider, **claims), path).json()
        return {name for name, value in body.items() if value is not None}

    for path in ("/healthz", "/api/v1/stats"):
        viewer = fields(path, sub="person", groups=["staff"])
        assert fields(path, sub="machine") < viewer == fields(path, sub="machine", groups=["staff"])


@pytest.mark.needs("postgres")
@pytest.mark.needs("oidc-provider")
async def test_an_outage_followed_by_a_key_rotation(
    nodes, provider, browser, tmp_path, monkeypatch
):
    old_token = sign(provider)
    assert send(nodes[0], old_token).status_code == 200
    # Two verifiers on a clock that the test moves.
    monkeypatch.setenv("no_proxy", "*")
    elapsed = 0
    clock = SimpleNamespace(now=now_ms, monotonic=lambda: elapsed)
    settings = Settings(oidc_issuer=provider.issuer, oidc_audience=AUDIENCE, oidc_roles=ROLES)
    busy, idle = make_sso(settings, None, clock), make_sso(settings, None, clock)
    fetches = provider.requests("/jwks")
    for sso in [busy, idle] * 3:
        await sso.user_from_jwt(old_token)
    assert provider.requests("/jwks") == fetches + 2

    with make_node(tmp_path, provider) as node:
        browser.complete(node.start(), browser.authorize(node, "editor"))
        provider.stop()
        node.terminate()
        node.env["TOCSIN_OIDC_ROLES"] = "viewer@shop:groups=shop, viewer@*:sub=machine"
        node.start().post("/jobs", JOB)  # With an API key.
        assert browser.at(node, "GET").json()["user"]["roles"] == {"shop": "viewer"}
        assert send(node, old_token).json()["code"] == "provider_unavailable"
        assert browser.at(node, "POST", f"{SESSION}/oidc").status_code == 502
        elapsed = 86_000
        await busy.user_from_jwt(old_token)
        elapsed = 86_401
        with pytest.raises(ProviderUnavailable):
            await busy.user_from_jwt(old_token)

        provider.keys = [new_key()]
        new_token = provider.start().token(resource=AUDIENCE)
        assert [send(one, new_token).status_code for one in (node, nodes[0])] == [200, 200]
    assert send(nodes[0], old_token).status_code == 401
    elapsed = 301
    with pytest.raises(InvalidToken, match="No key"):
        await idle.user_from_jwt(old_token)


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"oidc_issuer": "http://login.example.com"}, "must be an https URL"),
        ({"oidc_roles": ""}, "needs oidc_issuer, oidc_roles"),
        ({"oidc_roles": "groups=shop"}, "ROLE@NAMESPACE:CLAIM=VALUE"),
        ({"oidc_roles": "owner@*:groups=shop"}, "not one of viewer"),
        ({"oidc_roles": "admin@Shop:groups=shop"}, "neither a namespace"),
        ({"oidc_client_id": "tocsin"}, "needs public_url"),
        ({"oidc_roles": "admin@*:groups=a && b"}, "ROLE@NAMESPACE:CLAIM=VALUE"),
        ({"oidc_token_issuers": "https://ci.example.com"}, "needs an audience"),
        ({"oidc_token_issuers": "http://ci.example.com a"}, "must be an https URL"),
        (
            {"oidc_token_issuers": "https://ci.example.com a", "oidc_roles": "admin@*:iss~=*"},
            "admits every user",
        ),
    ],
)
def test_incomplete_settings_are_rejected(changes, reason):
    valid = {"oidc_issuer": "https://login.example.com", "oidc_audience": "a", "oidc_roles": ROLES}
    with pytest.raises(ValueError, match=reason):
        Settings(**valid | changes)
