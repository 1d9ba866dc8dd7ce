"""Rewriting of a request after a redirect."""

from collections.abc import Sequence
from typing import NamedTuple
from urllib.parse import urljoin

from tocsin.delivery.http.failure import CallFailed
from tocsin.delivery.http.url import Url, parse_url
from tocsin.domain.executions.model import RedirectStep
from tocsin.domain.secrets.credential_names import is_credential_name

_REWRITES_POST = frozenset({301, 302})
_SEE_OTHER = 303
_KEEPS_METHOD = frozenset({307, 308})
STATUSES = _REWRITES_POST | _KEEPS_METHOD | {_SEE_OTHER}
"""The redirect statuses."""

_BODY_HEADERS = frozenset(
    {"content-type", "content-encoding", "content-language", "content-location"}
)
_SIGNATURE = "webhook-signature"
"""Tocsin's own signature grants no access, and the final receiver has to verify it."""


class RequestHop(NamedTuple):
    """One request in a redirect chain."""

    method: str
    url: Url
    text: str
    """The URL as it was given, which a relative ``Location`` is relative to."""
    headers: Sequence[tuple[str, str]]
    body: bytes
    confidential: frozenset[str] = frozenset()
    """Further headers (lower case) that were meant for the first origin only."""
    confidential_body: bool = False
    """The body contains a secret."""


def to_redirect_step(step: RequestHop, status: int | None) -> RedirectStep:
    """Build the record of one request in a redirect chain, with its response status."""
    url = step.url
    path, query, _ = url.target.partition("?")
    return RedirectStep(
        method=step.method,
        url=f"{url.scheme}://{url.authority}{path}{'?…' if query else ''}",
        status=status,
    )


def build_redirect_request(step: RequestHop, status: int, location: str | None) -> RequestHop:
    """Build the request that follows a redirect, as browsers do.

    POST becomes GET on 301 and 302, and all methods but HEAD become GET on 303; 307 and 308 keep
    the method and body. Credentials are not sent to another origin. Raises `CallFailed`
    (``redirect``) if the location is missing or invalid, downgrades HTTPS to HTTP, or would send a
    body with secrets to another origin.
    """
    if not location:
        raise CallFailed(
            "redirect", f"{step.url.label} redirects ({status}) without a Location header"
        )
    try:
        text = urljoin(step.text, location)
        url = parse_url(text)
    except CallFailed, ValueError:
        raise CallFailed(
            "redirect",
            f"{step.url.label} redirects ({status}) to an invalid URL",
        ) from None
    if step.url.tls and not url.tls:
        raise CallFailed(
            "redirect", f"{step.url.label} redirects ({status}) from https to http; not followed"
        )
    method, headers, body = step.method, step.headers, step.body
    if (status in _REWRITES_POST and method == "POST") or (
        status == _SEE_OTHER and method not in {"GET", "HEAD"}
    ):
        method, body = "GET", b""
        headers = _remove_headers(headers, _BODY_HEADERS)
    if url.origin != step.url.origin:
        if body and step.confidential_body:
            raise CallFailed(
                "redirect",
                f"{step.url.label} redirects ({status}) to {url.label}; not followed, because the "
                "body contains a secret",
            )
        headers = [
            (name, value)
            for name, value in _remove_headers(headers, step.confidential | {"host"})
            if name == _SIGNATURE or not is_credential_name(name)
        ]
    return step._replace(method=method, url=url, text=text, headers=headers, body=body)


def _remove_headers(
    headers: Sequence[tuple[str, str]], names: frozenset[str]
) -> Sequence[tuple[str, str]]:
    return [(name, value) for name, value in headers if name.lower() not in names]
