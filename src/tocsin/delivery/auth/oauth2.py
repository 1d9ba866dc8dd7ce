"""The OAuth 2.0 client credentials grant (RFC 6749, section 4.4)."""

import re
from contextlib import suppress
from typing import Any
from urllib.parse import urlencode

import orjson
from authlib.oauth2.auth import ClientAuth

from tocsin.delivery.auth.tokens import Headers, Send, Token, form_request, require_success
from tocsin.delivery.http import CallFailed
from tocsin.domain.credentials.model import Credential
from tocsin.domain.secrets.value_masking import Mask

DEFAULT_LIFETIME = 300.0
"""Seconds for which a token without ``expires_in`` is used."""

MAX_LIFETIME = 86_400.0

_ERROR_FIELDS = ("error", "error_description", "errorCode", "errorSummary", "message")
"""Those of RFC 6749, of Okta, and of API gateways."""


async def fetch_token(credential: Credential, audience: str, send: Send) -> Token:
    """Request an access token."""
    fields = credential.parameters | {
        "grant_type": "client_credentials",
        "scope": " ".join(credential.scopes),
        "audience": audience,
    }
    client = ClientAuth(
        credential.client_id, credential.client_secret, f"client_secret_{credential.client_auth}"
    )
    form = urlencode({name: value for name, value in fields.items() if value})
    url, headers, form = client.prepare("POST", credential.token_url, {}, form)
    response = await request_token(send, url, form, list(headers.items()))
    return bearer_token(response.get("access_token"), response.get("expires_in"))


async def request_token(send: Send, url: str, form: str, headers: Headers = ()) -> dict[str, Any]:
    """Post a form to a token endpoint and return the JSON response; raises ``CallFailed``."""
    outcome = await send(form_request(url, form, [("Accept", "application/json"), *headers]))
    response = {}
    with suppress(ValueError):
        if isinstance(parsed := orjson.loads(outcome.excerpt), dict):
            response = parsed
    reason = ": ".join(str(response[name]) for name in _ERROR_FIELDS if response.get(name))
    require_success(outcome, reason)
    if reason and not (response.get("access_token") or response.get("id_token")):
        raise CallFailed("protocol", f"the token endpoint sent no token: {reason}")
    return response


def bearer_token(value: object, expires_in: object) -> Token:
    """Build a token from a response's fields. Some providers send ``expires_in`` as text."""
    if not isinstance(value, str) or not re.fullmatch(r"[ -~]+", value):
        raise CallFailed("protocol", "the token endpoint's response contains no valid token")
    lifetime = DEFAULT_LIFETIME
    with suppress(ValueError):
        if (seconds := float(str(expires_in))) > 0:
            lifetime = min(seconds, MAX_LIFETIME)
    headers = [("Authorization", f"Bearer {value}")]
    return Token(headers=lambda *_: headers, mask=Mask([value]), lifetime=lifetime)
