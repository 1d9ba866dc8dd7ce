"""Every certificate that a node holds is reported before it expires."""

import re
from asyncio import sleep

import pytest

from tests.support.delivery.pem import DAY, KEY, certificate
from tests.support.stories.clock import EPOCH
from tests.support.stories.installation import MINUTE, simulate
from tocsin.domain.components.certificates import check_certificate
from tocsin.node.certificates import CertificateFiles, read_validity
from tocsin.node.settings import Settings

SOON, LATER = EPOCH + 10 * DAY, EPOCH + 200 * DAY


@pytest.mark.parametrize(
    ("certificates", "critical"),
    [
        ([certificate(EPOCH + 15 * DAY)], []),
        ([certificate(SOON)], [False]),
        ([certificate(EPOCH + DAY)], [True]),
        ([certificate(EPOCH - DAY)], [True]),
        # cert-manager renews when a third of the lifetime is left.
        ([certificate(EPOCH + DAY // 3, lifetime=DAY)], []),
        ([certificate(EPOCH + DAY // 6, lifetime=DAY)], [False]),
        ([certificate(LATER), KEY, certificate(SOON, ca=True)], [False]),
        ([certificate(SOON, ca=True), certificate(LATER, ca=True)], []),
        (["-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----"], []),
    ],
    ids=range(9),
)
def test_when_a_certificate_a_chain_or_a_bundle_is_reported(certificates, critical):
    found = check_certificate("x", read_validity("".join(certificates)), EPOCH * 1_000, remedy="")
    assert [one.critical for one in found] == critical


def test_every_setting_that_names_a_certificate_is_checked(tmp_path, monkeypatch):
    (path := tmp_path / "ca.pem").write_text(certificate(SOON))
    # test_the_served_certificate... covers tls_cert.
    names = {name for name in Settings.model_fields if re.search("_(ca|cert)$", name)} - {
        "tls_cert"
    }
    monkeypatch.setenv("SSL_CERT_FILE", str(path))
    settings = Settings.model_construct(
        **dict.fromkeys(names, str(path)),
        cluster_tls=str(tmp_path),
        database=f"postgresql://db/x?sslcert={path}&sslrootcert={path}",
        redis=f"rediss://cache?ssl_ca_certs={path}",
    )
    in_urls = {"database:sslcert", "database:sslrootcert", "redis:ssl_ca_certs"}
    files = CertificateFiles(settings, None)
    assert {one.name for one in files.check(EPOCH * 1_000)} == {
        *names,
        *in_urls,
        *("cluster_tls", "SSL_CERT_FILE"),
    }
    path.write_text(certificate(LATER))
    left = list(files.check((EPOCH + MINUTE) * 1_000))
    assert {one.name for one in left} == {"cluster_tls", "SSL_CERT_FILE", "etcd_ca", "etcd_cert"}
    assert all("restart the node" in one.remedy for one in left)


def test_the_served_certificate_is_reported_until_the_node_has_loaded_a_new_one(tmp_path):
    (chain := tmp_path / "chain.pem").write_text(certificate(SOON))
    (key := tmp_path / "key.pem").write_text(KEY)

    async def story(site):
        chain.write_text(certificate(LATER))
        key.write_text("damaged")
        await sleep(MINUTE)
        (problem,) = await site.problems()
        assert problem["cause"] == "The certificate CN=example expires at 2027-01-22 00:00 UTC"
        key.write_text(KEY)
        await sleep(3 * MINUTE)
        assert site.events() == ["opened", "closed"]

    simulate(story, tls_cert=str(chain), tls_key=str(key))


def test_certificates_in_credentials_and_secrets_are_reported_though_no_job_uses_them():
    async def story(site):
        for name, value in {"KEY": KEY, "CERT": certificate(SOON)}.items():
            await site.api("PUT", f"/secrets/{name}", {"value": value})
        credential = {
            "type": "tls",
            "origins": ["https://bank.example.com"],
            "client_certificate": certificate(SOON),
            "client_key": "{{ secret.KEY }}",
            "ca_certificate": certificate(SOON, ca=True),
        }
        await site.api("PUT", "/credentials/bank", credential)
        await sleep(20)
        names = [one["name"] for one in await site.problems()]
        assert names == ["credential:bank", "credential:bank:ca", "secret:CERT"]
        await site.api("PUT", "/secrets/CERT", {"value": certificate(LATER)})
        await site.api("DELETE", "/credentials/bank")
        await sleep(MINUTE)
        (incident,) = await site.incidents()
        recovered = [one["name"] for one in incident["subjects"] if not one["set_aside"]]
        assert (incident["closing"], recovered) == ("recovered", ["certificate/secret:CERT"])

    simulate(story)
