"""Which definitions of credentials are valid, and for which URLs and namespaces."""

import json

import pytest
from joserfc.jwk import ECKey

from tests.support.delivery import pem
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


SECRET = "{{ secret.A }}"
OAUTH2 = {"type": "oauth2", "token_url": ORIGIN, "client_id": "a", "client_secret": SECRET}
AWS = {"type": "aws", "access_key_id": "a", "secret_access_key": SECRET}
ROLE = AWS | {"role_arn": "arn:aws-cn:iam::123456789012:role/a"}
KEYLESS = {"type": "aws", "node_identity": True}
GOOGLE = {"type": "google_access_token", "service_account_key": SECRET}
TLS = {"type": "tls", "client_certificate": "pem", "client_key": SECRET}


def problems_of(fields):
    try:
        read_credential({"origins": [f"{ORIGIN}/"], **fields})
    except InvalidInput as error:
        return {problem.field: problem.code for problem in error.problems}
    return {}


@pytest.mark.parametrize("fields", [OAUTH2, AWS, GOOGLE, TLS])
def test_each_field_of_a_minimal_definition_is_required(fields):
    assert problems_of(fields) == {}
    for name in fields.keys() - {"type"}:
        assert problems_of(fields | {name: None}) == {name: "required"}


@pytest.mark.parametrize("fields", [OAUTH2, AWS | {"session_token": SECRET}, GOOGLE, TLS])
def test_a_confidential_field_must_be_a_single_reference(fields):
    for name in (name for name, value in fields.items() if value == SECRET):
        for text in ("plain", f"{SECRET}plain", "{{ job.name }}"):
            assert problems_of(fields | {name: text}) == {name: "plain_secret"}


@pytest.mark.parametrize(
    ("fields", "problems"),
    [
        (KEYLESS | {"session_token": SECRET}, {"access_key_id": "required"}),
        (KEYLESS | {"secret_access_key": SECRET}, {"secret_access_key": "conflict"}),
        (AWS | {"node_identity": False}, {}),
        (AWS | {"external_id": "a"}, {"role_arn": "required"}),
        (AWS | {"sts_url": ORIGIN}, {"role_arn": "required"}),
        (ROLE | {"external_id": "a", "sts_url": ORIGIN}, {}),
        (ROLE | {"sts_url": "nowhere"}, {"sts_url": "invalid_url"}),
        (OAUTH2 | {"token_url": "nowhere"}, {"token_url": "invalid_url"}),
        (OAUTH2 | {"node_identity": True}, {"node_identity": "conflict"}),
        (OAUTH2 | {"audience": SECRET}, {"audience": "placeholder"}),
        (GOOGLE | {"audience": "a", "scopes": ["a"]}, {"audience": "conflict"}),
        (
            GOOGLE | {"type": "google_id_token", "audience": "a", "scopes": ["a"]},
            {"scopes": "conflict"},
        ),
        (TLS | {"origins": [ORIGIN, "http://example.com"]}, {"origins.1": "conflict"}),
    ],
)
def test_an_optional_field_must_fit_the_type_and_the_other_fields(fields, problems):
    assert problems_of(fields) == problems


def test_parameters_cannot_replace_the_fields_of_a_token_request():
    own = "grant_type", "client_id", "client_secret", "scope", "audience"
    assert problems_of(OAUTH2 | {"parameters": dict.fromkeys(["resource", *own], "a")}) == {
        f"parameters.{name}": "reserved" for name in own
    }
