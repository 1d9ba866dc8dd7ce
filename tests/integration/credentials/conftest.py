"""One real node for the package, and a mock of Google's token endpoint."""

import json
import time
from contextlib import closing
from urllib.parse import parse_qsl

import pytest
from joserfc import jwt
from joserfc.jwk import RSAKey

from tests.support.channels.service import Answer, answering
from tests.support.processes.process import KEY, Tocsin
from tests.support.queues.moto import ISOLATED
from tocsin.cli.main import run

LATER = {"at": "2099-01-01T00:00:00Z"}


def secret(node, name, value):
    node.client.put(f"/api/v1/secrets/{name}", json={"value": value}).raise_for_status()
    return f"{{{{ secret.{name} }}}}"


def save(node, name, **fields):
    response = node.client.put(f"/api/v1/credentials/{name}", json=fields)
    assert response.is_success, response.text
    return response.json()


def call(node, url, credential, **target):
    """Make one attempt, and return it."""
    job = {"schedule": LATER, "target": {"url": url, "credential": credential, **target}}
    return node.post("/jobs:try", job, expect=200)["attempt"]


def bearer(request):
    return request.headers["authorization"].removeprefix("Bearer ")


class Google:
    """Verifies a JWT bearer grant, and issues a token with its claims."""

    def __init__(self):
        self.key = RSAKey.generate_key(2048)

    def key_file(self, email):
        info = {
            "type": "service_account",
            "project_id": "shop",
            "client_email": email,
            "private_key": self.key.as_pem(private=True).decode(),
            "token_uri": f"{self.service.url}/token",
        }
        return json.dumps(info)

    def claims(self, request):
        claims = jwt.decode(bearer(request), self.key).claims
        return claims["iss"], claims.get("target_audience") or claims["scope"]

    def __call__(self, request):
        form = dict(parse_qsl(request.raw.decode()))
        assert form["grant_type"] == "urn:ietf:params:oauth:grant-type:jwt-bearer"
        claims = jwt.decode(form["assertion"], self.key, ["RS256"]).claims
        assert claims["aud"] == "https://oauth2.googleapis.com/token"
        assert claims["iat"] <= time.time() < claims["exp"] <= claims["iat"] + 3_600
        token = jwt.encode({"alg": "RS256"}, claims, self.key)
        if "target_audience" in claims:
            return Answer(200, {"id_token": token})
        return Answer(200, {"access_token": token, "expires_in": 3_599})


@pytest.fixture(scope="package")
def google():
    mock = Google()
    with answering(mock) as mock.service:
        yield mock


@pytest.fixture(scope="package")
def forbidden():
    """A server that the node's egress rules deny."""
    with answering(lambda _: Answer(200)) as service:
        yield service


@pytest.fixture(scope="package")
def node(tmp_path_factory, google, forbidden):
    home = tmp_path_factory.mktemp("credentials")
    (home / "google.json").write_text(google.key_file("node@example.com"))
    env = ISOLATED | {
        "TOCSIN_NODE_IDENTITY": "aws:default,google:default",
        "TOCSIN_EGRESS_DENY": f"127.0.0.1:{forbidden.port}",
        "TOCSIN_CLAIM_HORIZON": "60s",
        "TOCSIN_MAX_IN_FLIGHT_PER_LANE": "8",
        "TOCSIN_LOG_LEVEL": "debug",
        "AWS_ACCESS_KEY_ID": "AKIDNODE",
        "AWS_SECRET_ACCESS_KEY": "node-secret-key",
        "AWS_SESSION_TOKEN": "node-session-token",
        "GOOGLE_APPLICATION_CREDENTIALS": str(home / "google.json"),
        "NO_GCE_CHECK": "true",
        "GCE_METADATA_HOST": f"127.0.0.1:{forbidden.port}",
        "GCE_METADATA_IP": f"127.0.0.1:{forbidden.port}",
        "no_proxy": "127.0.0.1",
    }
    with closing(Tocsin(home, env=env)) as started:
        yield started.start()
    for text in ("Traceback", "node-session-token", "PRIVATE KEY", "eyJ"):
        assert text not in started.whole_log()
    assert forbidden.asked == []


@pytest.fixture
def target():
    """A server that echoes the request's headers."""
    with answering(lambda request: Answer(200, request.headers)) as service:
        yield service


@pytest.fixture
def cli(node, monkeypatch, capfd):
    monkeypatch.setenv("TOCSIN_SERVER", f"http://127.0.0.1:{node.port}")
    monkeypatch.setenv("TOCSIN_KEY", KEY)

    def command(*arguments, ok=True):
        code = run([str(one) for one in arguments])
        out, err = capfd.readouterr()
        assert (code == 0) == ok, out + err
        return out if ok else " ".join((out + err).split())

    return command
