"""What the request after a redirect keeps."""

import pytest

from tocsin.delivery.http.redirect import RequestHop, build_redirect_request
from tocsin.delivery.http.url import parse_url

URL = "https://one.example/start"


@pytest.mark.parametrize(
    ("method", "statuses"), [("POST", {301, 302, 303}), ("PUT", {303}), ("HEAD", set())]
)
def test_a_request_that_becomes_a_get_loses_its_body_and_the_headers_about_it(method, statuses):
    headers = [(f"Content-{name}", "x") for name in ("Type", "Encoding", "Language", "Location")]
    first = RequestHop(method, parse_url(URL), URL, headers, b"body")
    for status in (301, 302, 303, 307, 308):
        hop = build_redirect_request(first, status, "/next")
        expected = ("GET", [], b"") if status in statuses else (method, headers, b"body")
        assert (hop.method, hop.headers, hop.body) == expected


@pytest.mark.parametrize("location", ["https://two.example/", "https://one.example:8443/"])
def test_another_origin_gets_the_signature_but_no_credential(location):
    headers = [(name, "x") for name in ("webhook-signature", "Host", "X-Api-Key", "X-Team")]
    first = RequestHop("POST", parse_url(URL), URL, headers, b"secret", frozenset({"x-team"}), True)
    hop = build_redirect_request(first, 303, location)
    assert (hop.headers, hop.body) == (headers[:1], b"")
