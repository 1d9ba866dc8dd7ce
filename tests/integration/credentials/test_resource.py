"""Credentials in the API, the CLI, `apply` and `export`. No job here fires."""

import pytest
import yaml

from tests.integration.credentials.conftest import LATER, save, secret

ORIGIN = "https://api.example.com"
OAUTH = {
    "type": "oauth2",
    "origins": [ORIGIN],
    "token_url": "https://login.example.com/token",
    "client_id": "tocsin",
    "client_secret": "{{ secret.CLIENT }}",
}
OWN = {"type": "aws", "origins": [ORIGIN], "node_identity": True}


@pytest.fixture(autouse=True, scope="module")
def _client_secret(node):
    secret(node, "CLIENT", "client-secret")


def errors(response):
    assert response.status_code == 422, response.text
    return [(one["field"], one["code"]) for one in response.json()["errors"]]


@pytest.mark.parametrize(
    ("fields", "field", "code"),
    [
        (OAUTH | {"client_secret": "plain"}, "client_secret", "plain_secret"),
        (OAUTH | {"client_secret": "{{ secret.NONE }}"}, "client_secret", "unknown_secret"),
        (OAUTH | {"client_id": "{{ fire_time }}"}, "client_id", "placeholder"),
        (OAUTH | {"token_url": None}, "token_url", "required"),
        (OAUTH | {"region": "eu-west-1"}, "region", "conflict"),
        (OAUTH | {"parameters": {"scope": "a"}}, "parameters.scope", "reserved"),
        (OAUTH | {"origins": []}, "origins", "too_short"),
        (OAUTH | {"origins": [ORIGIN, f"{ORIGIN}/v1"]}, "origins.1", "invalid_url"),
        (OAUTH | {"origins": ["https://*.example.com"]}, "origins.0", "invalid_url"),
        (OAUTH | {"ca_certificate": "ca.pem"}, "ca_certificate", "invalid"),
        (OAUTH | {"client_key": "{{ secret.CLIENT }}"}, "client_certificate", "required"),
        (OWN | {"access_key_id": "AKID"}, "access_key_id", "conflict"),
        (OWN | {"role_arn": "billing"}, "role_arn", "pattern"),
    ],
)
def test_an_invalid_credential_is_rejected(node, fields, field, code):
    assert errors(node.client.put("/api/v1/credentials/bad", json=fields)) == [(field, code)]
    assert node.client.get("/api/v1/credentials/bad").status_code == 404


def test_the_nodes_identity_needs_a_grant_and_an_admin(node):
    path = "/api/v1/credentials/granted"
    elsewhere = node.client.put(path, json=OWN, params={"namespace": "other"})
    assert errors(elsewhere) == [("node_identity", "not_granted")]
    key = node.post("/keys", {"name": "editor", "role": "editor", "namespace": "default"})["key"]

    def as_editor(fields):
        headers = {"Authorization": f"Bearer {key}"}
        return node.client.put(path, json=fields, headers=headers).status_code

    assert as_editor(OWN) == 403
    save(node, "granted", **OWN)
    assert as_editor(OWN) == 200
    assert as_editor(OWN | {"origins": ["https://other.example.com"]}) == 403
    assert as_editor(OAUTH) == 403
    assert node.client.delete(path, headers={"Authorization": f"Bearer {key}"}).status_code == 403


def test_references_are_checked_when_saving_and_deleting(node, cli):
    save(node, "used", **OAUTH)
    save(node, "no-region", **OWN)
    url = "HTTPS://API.example.com:443/run"
    cli("jobs", "create", "user", "--at", LATER["at"], "--url", url, "--credential", "used")
    job = {"schedule": LATER, "target": {"url": url, "credential": "used"}}
    for change, code in (
        ({"credential": "none"}, "unknown_credential"),
        ({"credential": "no-region"}, "credential_scope"),
        ({"url": "http://api.example.com"}, "credential_origin"),
        ({"url": f"{ORIGIN}:8443"}, "credential_origin"),
        ({"url": f"{ORIGIN}.example.org"}, "credential_origin"),
        ({"headers": {"authorization": "x"}}, "credential_type"),
    ):
        created = node.client.post("/api/v1/jobs", json=job | {"target": job["target"] | change})
        patched = node.client.patch("/api/v1/jobs/user", json={"target": change})
        assert errors(created) == errors(patched) == [("target.credential", code)]
    elsewhere = node.client.post("/api/v1/jobs", json=job, params={"namespace": "other"})
    assert errors(elsewhere) == [("target.credential", "unknown_credential")]
    assert "used" in cli("credentials", "list")
    assert "such as user" in cli("credentials", "delete", "used", ok=False)
    assert "the credential used" in node.client.delete("/api/v1/secrets/CLIENT").text
    node.client.patch("/api/v1/jobs/user", json={"target": {"credential": None}})
    cli("credentials", "delete", "used")


@pytest.mark.slow
def test_apply_creates_changes_and_prunes_a_credential_with_its_job(node, cli, tmp_path):
    file = tmp_path / "tocsin.yaml"

    def apply(origins, urls, ok=True):
        credentials = [OAUTH | {"name": "api", "origins": [origin]} for origin in origins]
        targets = [{"url": url, "credential": "api"} for url in urls]
        jobs = [{"name": "sync", "schedule": LATER, "target": one} for one in targets]
        file.write_text(yaml.dump({"owner": "shop", "credentials": credentials, "jobs": jobs}))
        return cli("apply", file, "--prune", "--yes" if ok else "--dry-run", ok=ok)

    moved = "https://v2.example.com"
    assert f"is not for {moved}" in apply([ORIGIN], [moved], ok=False)
    apply([ORIGIN], [ORIGIN])
    assert f"is not for {ORIGIN}" in apply([moved], [ORIGIN], ok=False)
    apply([moved], [moved])
    assert node.get("/jobs/sync")["target"]["url"] == moved
    exported = cli("export", "--owner", "shop")
    assert "tocsin secrets set CLIENT" in exported
    assert yaml.safe_load(exported)["credentials"] == [OAUTH | {"name": "api", "origins": [moved]}]
    file.write_text(exported)
    cli("apply", file)
    assert node.get("/credentials/api")["version"] == 2
    assert "used by job sync" in apply([], [moved], ok=False)
    apply([], [])
    assert node.client.get("/api/v1/credentials/api").status_code == 404


def test_a_viewer_cannot_read_secrets_in_parameters_and_urls(node):
    url = "https://login.example.com/?api_key=hunter2"
    role = {"role_arn": "arn:aws:iam::123456789012:role/billing", "region": "eu-west-1"}
    key = node.client.post("/api/v1/keys", json={"name": "reader", "role": "viewer"}).json()["key"]
    for fields in (
        OAUTH | {"token_url": url, "parameters": {"pin": "hunter2"}},
        OWN | role | {"sts_url": url},
    ):
        save(node, "masked", **fields)
        for path in ("/api/v1/credentials", "/api/v1/credentials/masked"):
            assert "hunter2" in node.client.get(path).text
            response = node.client.get(path, headers={"Authorization": f"Bearer {key}"})
            assert "hunter2" not in response.raise_for_status().text
    node.client.delete("/api/v1/credentials/masked").raise_for_status()
