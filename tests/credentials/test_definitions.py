"""Which definitions of credentials are valid, and for which URLs and namespaces."""

import json

import pytest
from joserfc.jwk import ECKey

from tests.support import pem
from tocsin.domain.credentials.model import Credential, CredentialUse, IdentityGrants, origin_of
from tocsin.domain.errors import InvalidInput
from tocsin.services.credentials.certificates import check_keys
from tocsin.services.credentials.validation import read_credential

ORIGIN = "https://api.example.com"


def credential(kind, **fields):
    return Credential(type=kind, origins=(ORIGIN,), **fields)


@pytest.mark.parametrize(
    ("fields", "field", "code"),
    [
        ({}, "client_certificate", "required"),
        ({"type": "google_id_token"}, "service_account_key", "required"),
        ({"ca_certificate": "-----BEGIN PRIVATE KEY-----"}, "ca_certificate", "plain_secret"),
        ({"ca_certificate": "pem", "origins": [f"{ORIGIN}?a"]}, "origins.0", "invalid_url"),
        ({"ca_certificate": "pem", "origins": ["http://example.com"]}, "origins.0", "conflict"),
    ],
)
def test_an_incomplete_or_unsafe_definition_is_refused(fields, field, code):
    with pytest.raises(InvalidInput) as raised:
        read_credential({"type": "tls", "origins": [ORIGIN], **fields})
    assert [(problem.field, problem.code) for problem in raised.value.problems] == [(field, code)]


def test_the_first_certificate_of_a_chain_sets_the_expiry_and_must_fit_the_key():
    chain = pem.certificate(2_000_000_000) + pem.certificate(2_100_000_000, ca=True)
    assert check_keys(credential("tls", client_certificate=chain, client_key=pem.KEY)) == 2 * 10**12
    other = ECKey.generate_key().as_pem(private=True).decode()
    with pytest.raises(InvalidInput, match="key of the first certificate"):
        check_keys(credential("tls", client_certificate=chain, client_key=other))


def test_a_service_account_needs_an_rsa_key():
    key = json.dumps({"client_email": "a", "private_key": pem.KEY, "token_uri": ORIGIN})
    with pytest.raises(InvalidInput, match="service account"):
        check_keys(credential("google_id_token", service_account_key=key))


@pytest.mark.parametrize(
    ("url", "origin"),
    [
        ("https://Bücher.example:443/a", "https://xn--bcher-kva.example"),
        ("http://[2001:db8::1]:443/a", "http://[2001:db8::1]:443"),
    ],
)
def test_an_origin_has_one_spelling(url, origin):
    assert origin_of(url) == origin


def test_an_explicit_service_wins_and_s3_defaults_to_the_first_region():
    assert credential("aws", service="other").aws_scope("https://s3.amazonaws.com") == (
        "other",
        "us-east-1",
    )


def test_a_custom_host_needs_a_service_unless_the_target_knows_it():
    aws = credential("aws", region="eu-west-1")
    assert "needs a service" in CredentialUse(name="a", url=ORIGIN).find_problem(aws)[0]
    assert CredentialUse(name="a", url=ORIGIN, type="aws").find_problem(aws) is None


@pytest.mark.parametrize(("setting", "granted"), [("aws:*", True), ("google:*, aws:other", False)])
def test_a_grant_to_all_namespaces_is_for_one_cloud(setting, granted):
    problem = IdentityGrants(setting).find_problem("shop", credential("aws", node_identity=True))
    assert (problem is None) is granted


@pytest.mark.parametrize("setting", ["azure:shop", "aws:Shop", "aws"])
def test_a_grant_names_a_cloud_and_a_namespace(setting):
    with pytest.raises(ValueError, match="is not aws:NAMESPACE"):
        IdentityGrants(setting)
