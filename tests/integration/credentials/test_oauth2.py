"""OAuth2 client credentials, against a real provider and against faulty ones."""

import base64
import threading
from contextlib import ExitStack, closing
from urllib.parse import parse_qsl

import httpx
import pytest

from tests.integration.credentials.conftest import bearer, call, save, secret
from tests.support.access.oidc_provider import CLIENT_SECRET, OidcProvider
from tests.support.channels.service import Answer, answering
from tests.support.postgres.postgres import new_database
from tests.support.processes.process import Tocsin, now_ms, rfc3339, wait_until


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    with OidcProvider(tmp_path_factory.mktemp("provider")) as started:
        yield started


def client(node, name, token_url, origin, value=CLIENT_SECRET, **fields):
    fields = {"client_id": "machine", "client_secret": secret(node, name, value)} | fields
    save(node, name, type="oauth2", origins=[origin], token_url=token_url, **fields)


def fire(node, url, credential, count=1, delay=0, **fields):
    target = {"url": url, "credential": credential}
    job = {"schedule": {"at": rfc3339(now_ms() + delay)}, "target": target, **fields}
    return node.create([job] * count)


def attempts(node, job, state="succeeded"):
    def ended():
        return node.get(f"/jobs/{job['id']}/executions", state=state)["items"]

    return wait_until(ended, f"the job has {state}")[0]["attempts"]


@pytest.mark.needs("oidc-provider")
def test_a_burst_of_jobs_shares_one_token_for_each_credential(node, provider, target):
    client(node, "read", provider.token_url, target.url, scopes=["read"])
    post = {"client_id": "machine-post", "client_auth": "post", "scopes": ["read", "write"]}
    client(node, "write", provider.token_url, target.url, **post)
    before = provider.requests("/token")
    jobs = [
        job for name in ("read", "write") for job in fire(node, f"{target.url}/{name}", name, 12)
    ]
    for job in jobs:
        assert "Bearer [secret]" in attempts(node, job)[-1]["response"]["excerpt"]
    assert provider.requests("/token") == before + 2
    sent = sorted({(request.path, bearer(request)) for request in target.asked})
    assert [provider.introspect(token)["scope"] for _, token in sent] == ["read", "read write"]


@pytest.mark.needs("oidc-provider")
def test_the_token_is_fetched_before_the_fire(node, provider, target):
    client(node, "early", provider.token_url, target.url)
    before = provider.requests("/token")
    (job,) = fire(node, target.url, "early", delay=55_000)
    wait_until(lambda: provider.requests("/token") > before, "the token is fetched")
    assert target.asked == []
    node.client.delete(f"/api/v1/jobs/{job['id']}").raise_for_status()
    assert call(node, target.url, "early")["http_status"] == 200
    assert provider.requests("/token") == before + 1


@pytest.mark.needs("oidc-provider")
def test_a_revoked_token_is_replaced_and_the_call_retried(node, provider):
    def verify(request):
        return Answer(200 if provider.introspect(bearer(request))["active"] else 401)

    with answering(verify) as api:
        client(node, "revoked", provider.token_url, api.url)
        call(node, api.url, "revoked")
        provider.revoke(bearer(api.asked[0]))
        (job,) = fire(node, api.url, "revoked", retry={"initial": "10ms"})
        assert [one["http_status"] for one in attempts(node, job)] == [401, 200]
        for status in (500, 403):
            assert bearer(api.asked[-1]) == bearer(api.asked[2])
            api.first.append(Answer(status))
            assert [call(node, api.url, "revoked")["http_status"] for _ in "12"] == [status, 200]
        wait_until(
            lambda: (
                call(node, api.url, "revoked") and bearer(api.asked[-1]) != bearer(api.asked[2])
            ),
            "the token is replaced",
        )


@pytest.mark.needs("oidc-provider")
def test_the_token_outlasts_a_new_secret_that_the_provider_rejects(node, provider, target):
    client(node, "early-secret", provider.token_url, target.url)
    call(node, target.url, "early-secret")
    before = provider.requests("/token")
    secret(node, "early-secret", "not active yet")
    assert [call(node, target.url, "early-secret")["error"] for _ in "123"] == [None] * 3
    assert provider.requests("/token") == before + 1
    secret(node, "early-secret", CLIENT_SECRET)
    call(node, target.url, "early-secret")
    assert len(set(map(bearer, target.asked))) == 2


@pytest.mark.needs("oidc-provider")
def test_the_first_401_is_retried_only_if_a_token_was_sent(node, provider, target):
    client(node, "token", provider.token_url, target.url)
    for name, statuses in (("token", [503, 401, 401]), (None, [401])):
        target.first.extend(map(Answer, statuses))
        (job,) = fire(node, target.url, name, retry={"initial": "10ms", "max_attempts": 5})
        assert [one["http_status"] for one in attempts(node, job, "failed")] == statuses


@pytest.mark.needs("oidc-provider")
def test_a_wrong_secret_is_explained_and_a_new_one_applies_at_once(node, provider, target):
    client(node, "rotated", provider.token_url, target.url, "wrong-secret")
    error = call(node, target.url, "rotated")["error"]
    assert "credential rotated: the token endpoint responded with 401: invalid_client" in error
    assert target.asked == []
    secret(node, "rotated", CLIENT_SECRET)
    assert call(node, target.url, "rotated")["http_status"] == 200


@pytest.mark.needs("oidc-provider")
def test_the_token_goes_to_no_other_origin(node, provider, target):
    with answering(lambda _: Answer(307, None, {"Location": target.url})) as first:
        client(node, "bound", provider.token_url, first.url)
        assert f"is not for {target.url}" in call(node, target.url, "bound")["error"]
        assert call(node, first.url, "bound", redirects=1)["http_status"] == 200
    assert ["authorization" in one.headers for one in first.asked + target.asked] == [True, False]


@pytest.mark.needs("oidc-provider")
def test_a_hanging_provider_delays_no_other_job_and_its_jobs_are_retried(node, target):
    recovered = threading.Event()

    def hang(_):
        recovered.wait()
        return Answer(200, {"access_token": "late-token", "expires_in": "3599"})

    with answering(hang) as slow, ExitStack() as cleanup:
        cleanup.callback(recovered.set)
        client(node, "slow", slow.url, target.url, audience="api", parameters={"resource": "a b"})
        slow.first.append(Answer(503))
        retry = {"max_attempts": 20, "initial": "600ms", "factor": 1}
        jobs = fire(node, target.url, "slow", 10, retry=retry, delivery="at_most_once")
        wait_until(lambda: len(slow.asked) > 1, "the provider hangs")
        attempts(node, *fire(node, target.url, None))
        client(node, "cold", slow.url, target.url)
        assert call(node, target.url, "cold", timeout="50ms")["error_kind"] == "timeout"
        assert len(target.asked) == 1
        recovered.set()
        errors = {one["error"] for job in jobs for one in attempts(node, job)}
    assert "credential slow: the token endpoint responded with 503" in errors
    form = {"grant_type": "client_credentials", "audience": "api", "resource": "a b"}
    assert dict(parse_qsl(slow.asked[0].raw.decode())) == form


@pytest.mark.parametrize(
    ("response", "error"),
    [
        (Answer(200, "<html>"), "no valid token"),
        (Answer(200, [1]), "no valid token"),
        (Answer(200, {"access_token": "a\r\nb"}), "no valid token"),
        (Answer(200, {"error": "bad_client"}), "sent no token: bad_client"),
        (Answer(400, {"errorCode": "E1", "errorSummary": "No client"}), "400: E1: No client"),
        (Answer(302, None, {"Location": "/login"}), "responded with 302"),
        (Answer(400, {"error": f"bad\0{CLIENT_SECRET}"}), "400: bad [secret]"),
    ],
)
def test_an_unusable_token_response_fails_the_attempt(node, target, response, error):
    with answering(lambda _: response) as faulty:
        client(node, "faulty", faulty.url, target.url)
        assert call(node, target.url, "faulty")["error"].endswith(error)
    assert target.asked == []


@pytest.mark.needs("postgres")
@pytest.mark.needs("oidc-provider")
def test_changes_reach_another_node(tmp_path, provider, target):
    shared = {
        "options": ["--database", new_database()],
        "env": {"TOCSIN_SECRET_KEY": base64.b64encode(bytes(32)).decode()},
    }
    one, two = (Tocsin(tmp_path, name=name, **shared) for name in ("one", "two"))

    def scope():
        assert call(two, target.url, "shared")["error"] is None
        return provider.introspect(bearer(target.asked[-1]))["scope"]

    with closing(one), closing(two):
        one.start()
        two.start()
        client(one, "shared", provider.token_url, target.url, scopes=["read"])
        assert scope() == "read"
        client(one, "shared", provider.token_url, target.url, scopes=["write"])
        wait_until(lambda: scope() == "write", "the change applies", poll=0.3)
        one.client.delete("/api/v1/credentials/shared").raise_for_status()
        error = wait_until(lambda: call(two, target.url, "shared")["error"], "it is gone", poll=0.3)
        assert "does not exist" in error


@pytest.mark.needs("oidc-provider")
def test_the_token_is_masked_in_the_reports_of_deferred_work(node, provider):
    def accept(request):
        # A report may arrive before the response.
        url, token = request.headers["tocsin-report-url"], bearer(request)
        for piece in (f"early {token[:20]}", f"{token[20:]}\n"):
            httpx.post(f"{url}/output", content=piece, trust_env=False).raise_for_status()
        return Answer(202)

    with answering(accept) as target:
        client(node, "deferred", provider.token_url, target.url)
        deferred = {"url": target.url, "credential": "deferred", "deferred": {}}
        (job,) = fire(node, target.url, "deferred", target=deferred)
        execution = wait_until(
            lambda: node.get(f"/jobs/{job['id']}/executions")["items"], "it fires"
        )[0]
        path = f"/executions/{execution['id']}/output"
        wait_until(lambda: "[secret]" in str(node.get(path)), "the early output is stored")
        (request,) = wait_until(lambda: target.asked, "the call is recorded")
        url, token = request.headers["tocsin-report-url"], bearer(request)
        httpx.post(f"{url}/output", content=f"late {token}\n", trust_env=False).raise_for_status()
        result = {"status": "succeeded", "details": {"token": token}}
        httpx.post(f"{url}/result", json=result, trust_env=False).raise_for_status()
    assert attempts(node, job)[0]["details"] == {"token": "[secret]"}
    output = "".join(item["text"] for item in node.get(path)["items"])
    assert output == "early [secret]\nlate [secret]\n"
