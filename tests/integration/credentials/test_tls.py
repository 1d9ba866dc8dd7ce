"""Client certificates and a private CA, against nginx."""

import subprocess
from datetime import UTC, datetime, timedelta

import pytest
import trustme

from tests.integration.credentials.conftest import call, save, secret
from tests.support.processes.process import die_together, free_port, wait_until

pytestmark = pytest.mark.needs("nginx")

CONFIG = """
daemon off; master_process off; pid nginx.pid;
events {}
http {
  access_log off;
  client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .;
  uwsgi_temp_path .; scgi_temp_path .;
  server {
    listen 127.0.0.1:PORT ssl;
    listen 127.0.0.1:OTHER ssl;
    ssl_protocols TLSv1.2 TLSv1.3;
    ssl_certificate server.pem; ssl_certificate_key server.pem;
    ssl_client_certificate ca.pem; ssl_verify_client on; ssl_verify_depth 2;
    location / { return 200 "$ssl_client_s_dn $http_authorization"; }
    location /token { return 200 '{"access_token": "bound-token"}'; }
    location /away { return 307 https://127.0.0.1:OTHER/; }
  }
}
"""
CA = trustme.CA()
CA_PEM = CA.cert_pem.bytes().decode()


@pytest.fixture(scope="module")
def nginx(tmp_path_factory):
    home, port = tmp_path_factory.mktemp("nginx"), free_port()
    (home / "ca.pem").write_text(CA_PEM)
    CA.issue_cert("127.0.0.1").private_key_and_cert_chain_pem.write_to_path(home / "server.pem")
    config = CONFIG.replace("PORT", str(port)).replace("OTHER", str(free_port()))
    (home / "nginx.conf").write_text(config)
    options = ["-p", home, "-c", home / "nginx.conf", "-e", "stderr"]
    with subprocess.Popen([*die_together(), "nginx", *options]) as process:
        try:
            wait_until((home / "nginx.pid").exists, "nginx listens")
            yield f"https://127.0.0.1:{port}"
        finally:
            process.kill()


def issue(node, name, subject, **options):
    leaf = CA.create_child_ca().issue_cert("client.example.com", common_name=subject, **options)
    chain = "".join(pem.bytes().decode() for pem in leaf.cert_chain_pems)
    return {
        "client_certificate": secret(node, f"{name}_CERT", chain.replace("\n", "\r\n")),
        "client_key": secret(node, f"{name}_KEY", leaf.private_key_pem.bytes().decode()),
        "ca_certificate": f"# Büro\n{CA_PEM}",
    }


def test_identities_share_no_connection_or_session_and_rotate_without_a_restart(node, nginx):
    for name in ("billing", "backup"):
        save(node, name, type="tls", origins=[nginx], **issue(node, name, name))
    save(node, "trust", type="tls", origins=[nginx], ca_certificate=CA_PEM)
    for name in ("billing", "backup") * 2:
        assert f"CN={name}" in call(node, nginx, name)["response"]["excerpt"]
        assert "No required SSL certificate" in call(node, nginx, "trust")["response"]["excerpt"]
        assert "is not accepted" in call(node, nginx, None)["error"]
    assert "is not accepted" in call(node, f"{nginx}/away", "billing", redirects=1)["error"]
    issue(node, "billing", "renewed")
    assert "CN=renewed" in call(node, nginx, "billing")["response"]["excerpt"]


def test_certificates_combine_with_oauth2_and_with_the_jobs_own_token(node, nginx):
    fields = issue(node, "both", "both") | {"origins": [nginx]}
    token = secret(node, "TOKEN", "static-token")
    client = {"token_url": f"{nginx}/token", "client_id": "id", "client_secret": token}
    auth = {"type": "bearer", "token": token}
    save(node, "both", type="oauth2", **fields, **client)
    assert call(node, nginx, "both")["response"]["excerpt"].endswith("Bearer [secret]")
    assert "its own Authorization header" in call(node, nginx, "both", auth=auth)["error"]
    save(node, "both", type="tls", **fields)
    assert call(node, nginx, "both", auth=auth)["response"]["excerpt"].endswith("Bearer [secret]")


def test_expiry_and_a_mismatched_key_are_reported(node, nginx):
    soon = datetime.now(UTC).replace(microsecond=0) + timedelta(days=3)
    fields = issue(node, "old", "old", not_after=soon)
    saved = save(node, "old", type="tls", origins=[nginx], **fields)
    assert datetime.fromisoformat(saved["expires_at"]) == soon
    assert call(node, nginx, "old")["http_status"] == 200
    wait_until(lambda: list(node.events("credential.expiring")), "the warning is logged")
    issue(node, "old", "old", not_after=datetime(2020, 1, 1, tzinfo=UTC))
    assert "certificate expired at 2020-01-01" in call(node, nginx, "old")["error"]
    secret(node, "old_KEY", CA.private_key_pem.bytes().decode())
    assert "client_key: must be the key of the first" in node.get("/credentials/old")["error"]


def test_the_last_matching_pair_is_used_while_a_certificate_and_its_key_differ(node, nginx):
    for name in ("used", "unused"):
        save(node, name, type="tls", origins=[nginx], **issue(node, "pair", "first"))
    assert call(node, nginx, "used")["http_status"] == 200
    leaf = CA.issue_cert("client.example.com", common_name="second")
    secret(node, "pair_CERT", leaf.cert_chain_pems[0].bytes().decode())
    assert "CN=first" in call(node, nginx, "used")["response"]["excerpt"]
    assert "client_key: must be the key of the first" in call(node, nginx, "unused")["error"]
    secret(node, "pair_KEY", leaf.private_key_pem.bytes().decode())
    assert "CN=second" in call(node, nginx, "used")["response"]["excerpt"]
