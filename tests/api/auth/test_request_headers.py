"""What a request's headers say about its sender."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from starlette.requests import Request

from tocsin.api.auth.authenticator import read_credential
from tocsin.api.auth.loopback import LoopbackAuthenticator
from tocsin.api.auth.route_requirements import RoutePermission
from tocsin.api.http.error_responses import RequestRejected


def request(headers, method="GET"):
    return Request(
        {
            "type": "http",
            "scheme": "http",
            "method": method,
            "query_string": b"",
            "headers": [
                (name.encode(), value.encode())
                for name, value in ({"host": "localhost"} | headers).items()
            ],
            "app": SimpleNamespace(state=SimpleNamespace(public_url="")),
        }
    )


@pytest.mark.parametrize(
    ("headers", "is_local"),
    [
        *(
            ({"host": host}, True)
            for host in ("LOCALHOST:80", "127.0.0.1", "[::1]:80", "a.localhost")
        ),
        *(({"host": host}, False) for host in ("notlocalhost", "a.localhost.test", "[::2]", "")),
        *(
            ({name: "proxy"}, False)
            for name in ("forwarded", "via", "x-forwarded-for", "x-real-ip")
        ),
    ],
)
async def test_without_keys_only_a_direct_request_to_a_loopback_name_is_accepted(headers, is_local):
    authenticator = LoopbackAuthenticator()
    assert (await authenticator.try_authenticate(request(headers)) is not None) is is_local
    with nullcontext() if is_local else pytest.raises(RequestRejected):
        await authenticator.authorize(request(headers), RoutePermission())


@pytest.mark.parametrize(
    ("headers", "may_write"),
    [
        ({"sec-fetch-site": "none"}, True),
        ({"sec-fetch-site": "same-origin", "origin": "https://proxy.test"}, True),
        ({"origin": "https://LOCALHOST"}, True),
        ({"sec-fetch-site": "same-site"}, False),
        ({"sec-fetch-site": "cross-site"}, False),
        ({"origin": "http://localhost:81"}, False),
        ({"origin": "null"}, False),
    ],
)
async def test_another_origin_may_use_only_safe_methods(headers, may_write):
    authorize = LoopbackAuthenticator().authorize
    for method in ("GET", "HEAD", "OPTIONS"):
        await authorize(request(headers, method), RoutePermission())
    for method in ("POST", "PUT", "PATCH", "DELETE"):
        with nullcontext() if may_write else pytest.raises(RequestRejected):
            await authorize(request(headers, method), RoutePermission())


@pytest.mark.parametrize(
    ("headers", "credential"),
    [
        ({"authorization": "BEARER  a ", "x-api-key": "a"}, "a"),
        ({"x-api-key": "a", "cookie": "tocsin_session=b"}, "a"),
        ({"cookie": "old_tocsin_session=a; tocsin_session=b"}, "b"),
        ({"cookie": "tocsin_session="}, None),
        ({"cookie": "tocsin_session=" + "b" * 5_000}, None),
    ],
)
def test_the_credential_is_the_key_or_else_a_plausible_session_token(headers, credential):
    assert read_credential(request(headers)) == credential
