"""Parsing of certificates and private keys. Errors never quote the input."""

import json
from typing import Any

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric.rsa import RSAPrivateKey
from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from tocsin.domain.credentials.model import Credential
from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import Millis


def check_keys(credential: Credential) -> Millis | None:
    """Validate a credential's keys and certificates; return the client certificate's expiry time.

    Raises ``InvalidInput`` if one is invalid.
    """
    if credential.service_account_key:
        parse_service_account(credential)
    if credential.ca_certificate:
        parse_certificates("ca_certificate", credential.ca_certificate)
    if not credential.client_certificate:
        return None
    leaf = parse_certificates("client_certificate", credential.client_certificate)[0]
    if parse_private_key("client_key", credential.client_key).public_key() != leaf.public_key():
        message = "must be the key of the first certificate in client_certificate"
        raise InvalidInput.of("client_key", message, "conflict")
    return int(leaf.not_valid_after_utc.timestamp() * 1_000)


def parse_certificates(field: str, pem: str) -> list[x509.Certificate]:
    """Parse one or more certificates."""
    try:
        return x509.load_pem_x509_certificates(pem.encode())
    except ValueError, x509.InvalidVersion:
        raise InvalidInput.of(field, "must be a certificate in PEM format", "invalid") from None


def parse_private_key(field: str, pem: str) -> PrivateKeyTypes:
    """Parse a private key."""
    try:
        return load_pem_private_key(pem.encode(), None)
    except ValueError, TypeError, UnsupportedAlgorithm:
        message = "must be an unencrypted private key in PEM format"
        raise InvalidInput.of(field, message, "invalid") from None


def parse_service_account(credential: Credential) -> dict[str, Any]:
    """Parse a Google service account's JSON key.

    Other types of Google credential files are rejected, because they can name commands to run.
    """
    try:
        info = json.loads(credential.service_account_key.removeprefix("\ufeff"))
    except ValueError, RecursionError:
        info = None
    match info:
        case {"client_email": str(), "private_key": str(key), "token_uri": str()}:
            if isinstance(parse_private_key("service_account_key", key), RSAPrivateKey):
                return dict(info)
    message = "must be a service account's JSON key with client_email, private_key and token_uri"
    raise InvalidInput.of("service_account_key", message, "invalid")
