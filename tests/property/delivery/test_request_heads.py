"""The start of a request is the same, however much of it was written before."""

import ssl
from typing import Any

from hypothesis import given
from hypothesis import strategies as st

from tocsin.delivery.http import AllowAll, CallFailed, HttpClient

PATHS = st.text(st.characters(max_codepoint=0x17F), max_size=12) | st.text(
    "/?#%&=az09 ", max_size=12
)
ORIGINS = ("http://a.test", "HTTPS://B.test:8443", "http://[::1]:80", "http://a.test?x=")
CLIENT = HttpClient(guard=AllowAll(), tls_context=ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))


def outcome(write: Any, *asked: Any) -> Any:
    try:
        head = write(*asked)
    except CallFailed as error:
        return str(error)
    return head.start, head.method, head.url.origin


@given(st.sampled_from(ORIGINS), PATHS, st.sampled_from(["GET", "purge"]))
def test_paths_of_one_origin(origin: str, path: str, method: str) -> None:
    asked = (method, f"{origin}/{path}", (("X-Team", "ops"),))
    assert outcome(CLIENT.build_head, *asked) == outcome(CLIENT._write_head, *asked)
