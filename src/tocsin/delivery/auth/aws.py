"""AWS Signature Version 4, with static keys, the node's identity or an assumed role."""

import html
import logging
import re
from urllib.parse import parse_qsl, urlencode

from botocore.auth import S3SigV4Auth, SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import ReadOnlyCredentials
from botocore.exceptions import NoCredentialsError

from tocsin.delivery.auth.tokens import (
    Headers,
    Send,
    Token,
    form_request,
    load_node_identity,
    require_success,
)
from tocsin.delivery.http import CallFailed, HttpRequest
from tocsin.delivery.http.url import parse_url
from tocsin.domain.calls.aws import equivalent_status
from tocsin.domain.credentials.model import Credential
from tocsin.domain.secrets.value_masking import Mask

ROLE_LIFETIME = 3_600
"""The session length in seconds for an assumed role: the longest that every role allows."""

KEY_LIFETIME = 240
"""Seconds for which keys are cached. AWS replaces a machine's keys five minutes before expiry."""

logging.getLogger("botocore").setLevel(logging.WARNING)  # Its debug log has session tokens.


async def fetch_token(credential: Credential, _audience: str, send: Send) -> Token:
    """Obtain AWS access keys, and return a token that signs requests with them."""
    if credential.node_identity:
        keys = await load_node_identity("aws", _load_node_keys)
    else:
        keys = ReadOnlyCredentials(
            credential.access_key_id, credential.secret_access_key, credential.session_token
        )
    if credential.role_arn:
        keys = await _assume_role(credential, keys, send)

    def headers(request: HttpRequest, service: str | None) -> Headers:
        default_service, region = credential.aws_scope(request.url)
        return sign(request, keys, service or default_service, region)

    lifetime = ROLE_LIFETIME if credential.role_arn else KEY_LIFETIME
    return Token(headers=headers, mask=_session_token_mask(keys), lifetime=lifetime)


def sign(request: HttpRequest, keys: ReadOnlyCredentials, service: str, region: str) -> Headers:
    """Return the AWS signature headers for a request. They are valid for five minutes."""
    url = parse_url(request.url)  # Encoded as it will be sent.
    path, _, query = url.target.partition("?")
    signed = {
        name: value
        for name, value in request.headers
        if name.lower().startswith(("x-amz-", "content-"))
    }
    message = AWSRequest(
        method=request.method,
        url=f"{url.scheme}://{url.authority}{path}",
        params=parse_qsl(query, keep_blank_values=True),
        headers=signed,
        data=request.body,
    )
    (S3SigV4Auth if service == "s3" else SigV4Auth)(keys, service, region).add_auth(message)
    return [(name, value) for name, value in message.headers.items() if signed.get(name) != value]


def _session_token_mask(keys: ReadOnlyCredentials) -> Mask:
    """Return a mask that hides the session token, which AWS quotes when it rejects a signature."""
    return Mask([keys.token] if keys.token else [])


def _load_node_keys() -> ReadOnlyCredentials:
    from botocore.session import get_session

    found = get_session().get_credentials()
    if found is None:
        raise NoCredentialsError
    return found.get_frozen_credentials()


async def _assume_role(
    credential: Credential, keys: ReadOnlyCredentials, send: Send
) -> ReadOnlyCredentials:
    """Assume an IAM role by calling STS with Tocsin's client, so egress rules and proxies apply."""
    region = credential.aws_scope(credential.sts_url or credential.origins[0])[1] or "us-east-1"
    domain = "amazonaws.com.cn" if region.startswith("cn-") else "amazonaws.com"
    form = {
        "Action": "AssumeRole",
        "Version": "2011-06-15",
        "RoleArn": credential.role_arn,
        "RoleSessionName": "tocsin",
        "DurationSeconds": ROLE_LIFETIME,
    }
    if credential.external_id:
        form["ExternalId"] = credential.external_id
    request = form_request(credential.sts_url or f"https://sts.{region}.{domain}/", urlencode(form))
    request.headers = [*request.headers, *sign(request, keys, "sts", region)]
    outcome = await send(request)

    def xml_text(name: str) -> str:
        found = re.search(f"<{name}>([^<]*)<", outcome.excerpt)
        return html.unescape(found[1]).strip() if found else ""

    code = xml_text("Code")
    reason = code and _session_token_mask(keys)(f"{code}: {xml_text('Message')}")
    require_success(outcome, reason, throttled=equivalent_status(code) is not None)
    parts = [xml_text(name) for name in ("AccessKeyId", "SecretAccessKey", "SessionToken")]
    if not all(parts):
        raise CallFailed("protocol", "the response of STS contains no keys; check sts_url")
    return ReadOnlyCredentials(*parts)
