"""Logins at a real Vault, and the responses of proxies in front of one."""

import ssl
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from types import SimpleNamespace

import pytest
import trustme

from tests.support.channels.service import Answer, answering
from tests.support.secrets.vault import running_vault
from tests.support.tables import table
from tocsin.services.secrets import hashicorp_vault
from tocsin.services.secrets.external import ExternalSecrets
from tocsin.services.secrets.external_readers import SourceError, SourceOutage

SECRET = {"data": {"ttl": 0, "metadata": {}, "data": {"key": "value"}}}
PATH = "secret/data/app"


@pytest.fixture(autouse=True)
def _no_proxy_and_no_pause(monkeypatch):
    monkeypatch.setenv("no_proxy", "*")
    monkeypatch.setattr(hashicorp_vault, "OUTAGE_PAUSE", 0)


@pytest.fixture(scope="module")
def vault(tmp_path_factory):
    with running_vault(tmp_path_factory.mktemp("vault")) as vault:
        vault.request(
            "POST", "sys/policy/app", policy=f'path "{PATH}" {{ capabilities = ["read"] }}'
        )
        vault.request("POST", "sys/auth/approle", type="approle")
        vault.put("app", key="value")
        yield vault


def reader(url, **options):
    defaults = {"method": "token", "secret": None if "secret_file" in options else "token"}
    defaults |= {"mount": "", "role": "", "secret_file": None, "namespace": "", "ca": None}
    return hashicorp_vault.VaultReader(url=url, **defaults | options)


def new_role(vault, name):
    """Create a role, and return a function that issues its secret IDs."""
    path = f"auth/approle/role/{name}"
    vault.request("POST", path, role_id=name, token_policies="app")
    return lambda: vault.request("POST", f"{path}/secret-id")["data"]["secret_id"]


@pytest.mark.needs("vault")
def test_a_destroyed_secret_id_does_not_lock_the_role(vault, tmp_path, monkeypatch):
    monkeypatch.setitem(hashicorp_vault.REJECTION_PAUSE, "approle", 0)
    issue, file = new_role(vault, "rotated"), tmp_path / "id"
    file.write_text(issue())
    client = reader(vault.url, method="approle", role="rotated", secret_file=file)
    assert client.read(PATH, ()) == {"key": "value"}
    vault.request("POST", "auth/approle/role/rotated/secret-id/destroy", secret_id=file.read_text())
    vault.request("POST", "sys/leases/revoke-prefix/auth/approle", sync=True)
    for action in [lambda: client.read(PATH, ()), client.renew_login] * 10:
        with pytest.raises(SourceOutage, match=f"not tried again: replace {file}"):
            action()
    file.write_text(issue())
    assert client.read(PATH, ()) == {"key": "value"}


@pytest.mark.needs("vault")
def test_a_valid_secret_id_is_tried_again_after_another_client_locked_the_role(vault, monkeypatch):
    client = reader(vault.url, method="approle", role="locked", secret=new_role(vault, "locked")())
    for _ in range(5):
        vault.client.post("/v1/auth/approle/login", json={"role_id": "locked", "secret_id": "old"})
    with pytest.raises(SourceOutage, match=r"permission denied; .* locked the role .* every 300 s"):
        client.read(PATH, ())
    mount = vault.request("GET", "sys/auth")["data"]["approle/"]["accessor"]
    vault.request("POST", f"sys/locked-users/{mount}/unlock/locked")
    with pytest.raises(SourceOutage):
        client.read(PATH, ())
    later = hashicorp_vault.time.monotonic() + hashicorp_vault.REJECTION_PAUSE["approle"]
    monkeypatch.setattr(hashicorp_vault, "time", type("Clock", (), {"monotonic": lambda: later}))
    assert client.read(PATH, ()) == {"key": "value"}


@pytest.mark.needs("vault")
def test_a_working_token_stays_if_its_replacement_is_rejected(vault, tmp_path):
    file = tmp_path / "token"
    created = vault.request("POST", "auth/token/create", policies=["app"], renewable=False)
    file.write_text(created["auth"]["client_token"])
    client = reader(vault.url, secret_file=file)
    client.renew_login()
    file.write_text("mistyped")
    client._renew_at = 0
    with pytest.raises(SourceOutage, match="rejected the token login"):
        client.renew_login()
    assert client.read(PATH, ()) == {"key": "value"}


@pytest.mark.parametrize("status", [400, 403, 404])
@pytest.mark.parametrize("body", ["404 page not found", {"message": "no Route matched"}, [], None])
def test_an_error_page_of_a_proxy_is_neither_a_deletion_nor_a_rejected_login(status, body):
    page = Answer(status, body, {"Content-Type": "application/json"})
    with answering(lambda _: Answer(200, SECRET)) as proxy:
        client = reader(proxy.url)
        for _ in ("the login", "the read"):
            proxy.first.append(page)
            with pytest.raises(SourceOutage, match=r"from a proxy|not from Vault"):
                client.read(PATH, ())
            assert client.read(PATH, ()) == {"key": "value"}


@pytest.mark.parametrize("variable", ["SSL_CERT_FILE", "VAULT_CACERT", "REQUESTS_CA_BUNDLE"])
def test_the_authorities_of_the_environment_are_trusted(tmp_path, monkeypatch, variable):
    class NoSuchSecret(BaseHTTPRequestHandler):
        def do_GET(self):
            found = "lookup-self" in self.path
            self.send_response(200 if found else 404)
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            self.wfile.write(b'{"data": {"ttl": 0}}' if found else b'{"errors": []}')

    ca, context = trustme.CA(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    ca.issue_cert("127.0.0.1").configure_cert(context)
    ca.cert_pem.write_to_path(tmp_path / "ca.pem")
    for name in hashicorp_vault._CA_VARIABLES:
        monkeypatch.delenv(name, raising=False)
    with HTTPServer(("127.0.0.1", 0), NoSuchSecret) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        url = f"https://127.0.0.1:{server.server_port}"
        try:
            with pytest.raises(SourceOutage, match="CERTIFICATE_VERIFY_FAILED"):
                reader(url).read(PATH, ())
            monkeypatch.setenv(variable, str(tmp_path / "ca.pem"))
            with pytest.raises(SourceError, match="no such secret"):
                reader(url).read(PATH, ())
        finally:
            server.shutdown()


@pytest.fixture
def clock(monkeypatch):
    clock = SimpleNamespace(seconds=0, monotonic=lambda: clock.seconds)
    monkeypatch.setattr(hashicorp_vault, "time", clock)
    return clock


def lease(seconds):
    return Answer(200, {"auth": {"client_token": "issued", "lease_duration": seconds}})


def rejection(status):
    return Answer(status, {"errors": ["invalid old-id"]}, {"Content-Type": "application/json"})


def test_a_token_is_renewed_at_half_its_life_and_replaced_once_that_shrinks(clock):
    login, renewal = "/v1/auth/ci/login", "/v1/auth/token/renew-self"
    with answering(lambda _: lease(100 if clock.seconds < 100 else 99)) as server:
        client = reader(server.url, method="approle", mount="ci", namespace="team")
        for seconds, paths in ((0, [login]), (49, []), (50, [renewal]), (100, [renewal, login])):
            clock.seconds = seconds
            server.asked.clear()
            client.renew_login()
            assert [asked.path for asked in server.asked] == paths
        assert server.asked[0].headers["x-vault-namespace"] == "team"


@table(
    ("method", "status", "seconds", "secret", "is_repeated"),
    {
        "a rejected secret ID is never sent again": ("approle", 400, 86_400, "old-id", False),
        "a new secret ID is tried at once": ("approle", 400, 0, "new-id", True),
        "an empty file is no new secret ID": ("approle", 400, 0, "", False),
        "a malformed file is no new secret ID": ("approle", 400, 0, "two\nlines", False),
        "a locked role gets five minutes": ("approle", 403, 299, "old-id", False),
        "a locked role is tried after five minutes": ("approle", 403, 300, "old-id", True),
        "a Kubernetes login locks nothing": ("kubernetes", 400, 60, "old-id", True),
    },
)
async def test_a_rejected_login_is_repeated_only_if_that_cannot_lock_the_role(
    clock, tmp_path, method, status, seconds, secret, is_repeated
):
    file = tmp_path / "id"
    file.write_text("old-id")
    with answering(lambda _: lease(100)) as server:
        server.first.append(rejection(status))
        secrets = ExternalSecrets(
            readers={"vault": reader(server.url, method=method, secret_file=file)}
        )
        await secrets.renew_logins()
        assert "invalid ***" in secrets.login_errors["vault"]
        clock.seconds = seconds
        file.write_text(secret)
        await secrets.renew_logins()
        assert (len(server.asked), bool(secrets.login_errors)) == (1 + is_repeated, not is_repeated)


def test_fields_become_text_and_must_come_from_a_versioned_engine():
    data = {"ttl": 0, "metadata": {}, "data": {"list": ["a", True], "unset": None}}
    with answering(lambda _: Answer(200, {"data": data})) as server:
        client = reader(server.url)
        assert client.read(PATH, ()) == {"list": '["a", true]'}
        del data["metadata"]
        with pytest.raises(SourceError, match="KV version 2"):
            client.read(PATH, ())
