"""Google ID tokens and access tokens."""

import asyncio
import time
from collections.abc import Sequence
from datetime import UTC
from functools import partial
from typing import Any
from urllib.parse import urlencode

import google.auth
from google.auth import crypt, jwt

from tocsin.delivery.auth.oauth2 import bearer_token, request_token
from tocsin.delivery.auth.tokens import FETCH_TIMEOUT, Send, Token, load_node_identity
from tocsin.delivery.http import CallFailed
from tocsin.domain.credentials.model import Credential
from tocsin.services.credentials.certificates import parse_service_account

DEFAULT_SCOPES = ("https://www.googleapis.com/auth/cloud-platform",)
_ASSERTION_AUDIENCE = "https://oauth2.googleapis.com/token"


async def fetch_token(credential: Credential, audience: str, send: Send) -> Token:
    """Request an ID token if there is an audience, otherwise an access token."""
    scopes = credential.scopes or DEFAULT_SCOPES
    if credential.node_identity:
        return await load_node_identity("google", partial(_fetch_node_token, audience, scopes))
    claims = {"target_audience": audience} if audience else {"scope": " ".join(scopes)}
    response = await request_token(
        send, *await asyncio.to_thread(_jwt_bearer_grant, credential, claims)
    )
    if audience:
        return _parse_id_token(response.get("id_token"))
    return bearer_token(response.get("access_token"), response.get("expires_in"))


def _jwt_bearer_grant(credential: Credential, claims: dict[str, str]) -> tuple[str, str]:
    """Return the URL and the form of a JWT bearer grant (RFC 7523)."""
    info, now = parse_service_account(credential), int(time.time())
    standard = {"iss": info["client_email"], "aud": _ASSERTION_AUDIENCE, "iat": now}
    signer = crypt.RSASigner.from_service_account_info(info)
    assertion = jwt.encode(signer, {**standard, **claims, "exp": now + 3_600})
    form = {"grant_type": "urn:ietf:params:oauth:grant-type:jwt-bearer", "assertion": assertion}
    return info["token_uri"], urlencode(form)


def _parse_id_token(value: object) -> Token:
    try:
        return bearer_token(value, jwt.decode(value, verify=False)["exp"] - time.time())
    except ValueError, KeyError, TypeError:
        raise CallFailed("protocol", "the token endpoint's response contains no ID token") from None


def _fetch_node_token(audience: str, scopes: Sequence[str]) -> Token:
    """Fetch a token for the node's own Google identity (Application Default Credentials)."""
    from google.auth.transport.requests import Request
    from google.oauth2.id_token import fetch_id_token

    request: Any = partial(Request(), timeout=FETCH_TIMEOUT)
    if audience:
        return _parse_id_token(fetch_id_token(request, audience))
    identity, _ = google.auth.default(scopes=scopes, request=request)
    identity.refresh(request)
    expiry = identity.expiry
    lifetime = None if expiry is None else expiry.replace(tzinfo=UTC).timestamp() - time.time()
    return bearer_token(identity.token, lifetime)
