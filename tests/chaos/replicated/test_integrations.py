"""Sign-on, Vault, credentials and queues on a replicated cluster, set up through its followers."""

from contextlib import ExitStack, closing
from types import SimpleNamespace

import pytest

from tests.chaos.conftest import ON_REPLICAS
from tests.chaos.installations import replicated_cluster
from tests.integration.access.sso import ACCOUNTS, AUDIENCE, JOB, PUBLIC_URL, ROLES, Browser, send
from tests.integration.credentials.conftest import bearer, save
from tests.integration.queues.jobs import put, run
from tests.integration.queues.sqs import add_credential, create, receive
from tests.support.access.oidc_provider import CLIENT_SECRET, OidcProvider
from tests.support.channels.service import Answer, answering
from tests.support.processes.process import wait_until
from tests.support.queues.moto import ISOLATED, moto_server
from tests.support.secrets.vault import running_vault

pytestmark = [
    *ON_REPLICAS,
    pytest.mark.exhaustive,
    pytest.mark.needs("oidc-provider", "vault"),
]


@pytest.fixture(scope="module")
def company(tmp_path_factory):
    home = tmp_path_factory.mktemp
    with ExitStack() as stack:
        provider = stack.enter_context(
            OidcProvider(
                home("provider"), redirect_uris=[f"{PUBLIC_URL}/sign-in"], accounts=ACCOUNTS
            )
        )
        vault = stack.enter_context(running_vault(home("vault")))
        token = vault.request("POST", "auth/token/create")["auth"]["client_token"]
        env = ISOLATED | {
            "TOCSIN_PUBLIC_URL": PUBLIC_URL,
            "TOCSIN_OIDC_ISSUER": provider.issuer,
            "TOCSIN_OIDC_CLIENT_ID": "tocsin",
            "TOCSIN_OIDC_CLIENT_SECRET": CLIENT_SECRET,
            "TOCSIN_OIDC_AUDIENCE": AUDIENCE,
            "TOCSIN_OIDC_ROLES": ROLES,
            "TOCSIN_SECRET_SOURCES": "*=vault:secret/data/{namespace}",
            "TOCSIN_VAULT_URL": vault.url,
            "TOCSIN_VAULT_CREDENTIAL": token,
            "no_proxy": "*",
        }
        cluster = stack.enter_context(replicated_cluster(home("cluster"), env))
        yield SimpleNamespace(provider=provider, vault=vault, followers=cluster.followers())


def test_a_person_signs_in_and_writes_through_followers(company):
    a, b = company.followers
    with Browser(timeout=60, trust_env=False, verify=False) as browser:
        assert browser.complete(b, browser.authorize(a, "editor")).status_code == 204
        wait_until(lambda: browser.at(a, "GET").is_success, "the session is known", poll=0.5)
        browser.headers["Tocsin-CSRF"] = browser.at(a, "GET").json()["csrf_token"]
        assert browser.at(a, "POST", "/api/v1/jobs?namespace=shop", json=JOB).status_code == 201
    wait_until(lambda: b.get("/audit", actor="editor@example.com")["items"], "an audit entry")


def test_a_token_from_the_provider_keeps_its_role_through_a_follower(company):
    node, token = company.followers[0], company.provider.token(resource=AUDIENCE)
    job = node.post("/jobs", JOB)
    assert send(node, token, f"/api/v1/jobs/{job['id']}").status_code == 200
    assert send(node, token, "/api/v1/jobs", JOB).status_code == 403
    headers = {"Authorization": f"Bearer {token}"}
    node.client.post(f"/api/v1/jobs/{job['id']}/pause", headers=headers).raise_for_status()


def test_a_job_gets_a_token_with_a_client_secret_from_vault(company):
    node, provider = company.followers[0], company.provider
    company.vault.put("default/login", secret=CLIENT_SECRET)
    put(node, "/secrets/LOGIN", {"source": "vault:secret/data/default/login#secret"})
    with answering(lambda _: Answer(200)) as target:
        client = {"client_id": "machine", "client_secret": "{{ secret.LOGIN }}"}
        save(
            node, "api", type="oauth2", origins=[target.url], token_url=provider.token_url, **client
        )
        retry = {"max_attempts": 30, "initial": "1s", "factor": 1}
        assert (
            run(node, {"url": target.url, "credential": "api"}, retry=retry)["state"] == "succeeded"
        )
        assert provider.introspect(bearer(target.asked[-1]))["active"]


def test_a_job_sends_to_a_queue(company):
    node = company.followers[0]
    with moto_server() as moto, closing(moto.client("sqs")) as sqs:
        url = create(sqs, "orders")
        add_credential(node, moto, "aws", moto.url)
        execution = run(node, {"sqs": url, "credential": "aws", "body": {"order": 1}})
        assert execution["state"] == "succeeded"
        assert {message["Body"] for message in receive(sqs, url)} == {'{"order":1}'}
