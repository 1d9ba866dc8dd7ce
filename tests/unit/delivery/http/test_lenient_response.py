"""Nonstandard responses that curl accepts are accepted, and close their connection."""

import pytest

from tests.unit.delivery.http.hostile_server import (
    OK,
    answered,
    calling,
    holding,
    on_both_loops,
    request,
    serving,
)
from tocsin.delivery.http.failure import CallFailed
from tocsin.delivery.http.response import HeaderCache, ResponseReader

HEAD = b"HTTP/1.1 200 OK\r\n"
LENGTH = b"Content-Length: 2\r\n"
CHUNKED = HEAD + b"Transfer-Encoding: chunked\r\n\r\n"

UNTIDY = {
    "a folded header": HEAD + b"Link: </a>;\r\n  rel=x\r\n" + LENGTH + b"\r\nok",
    "folded by a tab, the last one": HEAD + LENGTH + b"Link: </a>;\r\n\trel=x\r\n\r\nok",
    "folded with nothing on the line": HEAD + b"Link: x\r\n \r\n" + LENGTH + b"\r\nok",
    "a folded length": HEAD + b"Content-Length:\r\n 2\r\n\r\nok",
    "folded before any header": HEAD + b" Link: x\r\n" + LENGTH + b"\r\nok",
    "control characters": HEAD + b"Set-Cookie: a=\x01\x1f\x7f\r\n" + LENGTH + b"\r\nok",
    "a CR in a value": HEAD + b"X: a\rb\r\r\n" + LENGTH + b"\r\nok",
    "the length twice": HEAD + LENGTH + LENGTH + b"\r\nok",
    "the length twice in one": HEAD + b"Content-Length: 2, 2\r\n\r\nok",
    "the length twice, in two spellings": HEAD + LENGTH + b"Content-Length: 02\r\n\r\nok",
    "a length with a unit": HEAD + b"Content-Length: 2 bytes\r\n\r\nok",
    "bare line feeds": b"HTTP/1.1 200 OK\nContent-Length: 2\n\nok",
    "some bare line feeds": HEAD + b"Content-Length: 2\nX: y\r\n\nok",
    "an interim one with bare line feeds": b"HTTP/1.1 100 Go on\n\n" + HEAD + LENGTH + b"\r\nok",
    "two spaces before the status": b"HTTP/1.1  200 OK\r\n" + LENGTH + b"\r\nok",
    "no space after the status": b"HTTP/1.1 200OK\r\n" + LENGTH + b"\r\nok",
    "a tab after the status": b"HTTP/1.1 200\tOK\r\n" + LENGTH + b"\r\nok",
    "a version without a dot": b"HTTP/2 200\r\n" + LENGTH + b"\r\nok",
    "lower case": b"http/1.1 200 ok\r\n" + LENGTH + b"\r\nok",
    "a space before the colon": HEAD + b"X : y\r\nContent-Length : 2\r\n\r\nok",
    "odd names": HEAD + b": a\r\nX Y: b\r\nX(\xe9): c\r\n" + LENGTH + b"\r\nok",
    "a length beside chunks": HEAD + LENGTH + CHUNKED[17:] + b"2\r\nok\r\n0\r\n\r\n",
    "a length beside no coding": HEAD + b"Transfer-Encoding: identity\r\n" + LENGTH + b"\r\nok",
    "a coding without a name": HEAD + b"Transfer-Encoding:\r\n" + LENGTH + b"\r\nok",
    "chunks with bare line feeds": CHUNKED + b"1\no\n1\nk\n0\n\n",
    "chunks with a bare line feed late": CHUNKED + b"1\r\no\r\n1\r\nk\n0\r\n\r\n",
    "padded chunk sizes": CHUNKED + b"2     \r\nok\r\n0     \r\n\r\n",
    "an odd chunk extension": CHUNKED + b"2 ; \x01\r\nok\r\n0\r\n\r\n",
    "an odd trailer": CHUNKED + b"2\r\nok\r\n0\r\nX: a\x01\r\n b\r\n\r\n",
}


@pytest.mark.parametrize("answer", UNTIDY.values(), ids=UNTIDY)
@on_both_loops
async def test_a_nonstandard_response_is_accepted_and_closes_its_connection(answer: bytes) -> None:
    """Else a server that means another end of it could answer the next call, too."""
    forged = b"HTTP/1.1 500 Forged\r\nContent-Length: 0\r\n\r\n"
    async with serving(holding(answer, forged), holding(OK)) as server, calling() as client:
        outcome = answered(await client.call(request(server.url())))
        assert outcome.excerpt == "ok"
        assert client.idle_connections == 0
        answered(await client.call(request(server.url())))
        assert server.connections == 2


@pytest.mark.parametrize("answer", UNTIDY.values(), ids=UNTIDY)
@pytest.mark.parametrize("step", [1, 2, 7, 1_000])
def test_a_nonstandard_response_parses_the_same_however_it_is_split(
    answer: bytes, step: int
) -> None:
    known = HeaderCache()
    for _ in range(2):
        reader = ResponseReader(known)
        reader.begin(to_head=False, max_body=100, excerpt=100)
        pieces = [answer[at : at + step] for at in range(0, len(answer), step)]
        whole = [reader.feed(piece) for piece in pieces]
        assert whole == [False] * (len(pieces) - 1) + [True]
        assert (reader.status, reader.body, reader.size) == (200, b"ok", 2)
        assert not reader.keep_alive
        assert not reader.surplus
        assert len(known) == 0


def test_bytes_after_a_nonstandard_response_are_detected() -> None:
    reader = ResponseReader()
    reader.begin(to_head=False, max_body=100, excerpt=100)
    assert reader.feed(b"HTTP/1.1 200 OK\nContent-Length: 2\n\nok" + OK)
    assert (reader.body, reader.surplus, reader.keep_alive) == (b"ok", True, False)


def test_an_absurd_content_length_is_ignored() -> None:
    reader = ResponseReader()
    reader.begin(to_head=False, max_body=100, excerpt=100)
    assert not reader.feed(HEAD + b"Content-Length: " + b"9" * 5_000 + b"\r\n\r\nok")
    assert reader.end()
    assert reader.body == b"ok"


def test_head_and_204_responses_have_no_body_despite_a_length() -> None:
    for to_head, start in ((True, b"HTTP/1.1 200 OK\n"), (False, b"HTTP/1.1 204 None\n")):
        reader = ResponseReader()
        reader.begin(to_head=to_head, max_body=100, excerpt=100)
        assert reader.feed(start + b"Content-Length: 2\n\n")
        assert (reader.size, reader.surplus, reader.keep_alive) == (0, False, False)


@pytest.mark.parametrize("start", [b"SSH-2.0", CHUNKED + b"x", CHUNKED + b"2 \r\nokk"])
def test_an_invalid_start_of_a_response_fails_at_once(start: bytes) -> None:
    reader = ResponseReader()
    reader.begin(to_head=False, max_body=100, excerpt=100)
    with pytest.raises(CallFailed, match="not valid HTTP"):
        reader.feed(start)


def test_thousands_of_headers_are_accepted() -> None:
    reader = ResponseReader()
    reader.begin(to_head=False, max_body=100, excerpt=100)
    assert reader.feed(HEAD + b"X: y\r\n" * 5_000 + LENGTH + b"\r\nok")
    assert reader.keep_alive
