"""The values of secrets are masked in every encoding."""

import base64
import html
import json
import re
import weakref
from collections.abc import Callable
from urllib.parse import quote, quote_plus

import pytest

from tocsin.delivery.http.excerpt import decode_excerpt
from tocsin.delivery.http.headers import parse_headers
from tocsin.domain.secrets.value_masking import Mask

VALUE = 'p&ss "w\u00f6rd"/1'


@pytest.mark.parametrize(
    "form",
    [
        VALUE,
        quote(VALUE, safe=""),
        quote(VALUE, safe="").lower(),
        json.dumps({"k": VALUE}),
        json.dumps(VALUE, ensure_ascii=False),
        html.escape(VALUE),
        base64.b64encode(VALUE.encode()).decode(),
        VALUE.upper(),
        quote_plus(VALUE),
        json.dumps(VALUE).replace("/", r"\/"),
        json.dumps(VALUE).replace("&", r"\u0026"),
        html.escape(VALUE).replace("&quot;", "&#34;"),
        base64.urlsafe_b64encode(VALUE.encode()).decode(),
        quote(VALUE, safe="/ "),
        quote(quote(VALUE, safe=""), safe=""),
        "".join(f"%{byte:02X}" for byte in VALUE.encode()),
        "p%26s%73+%22w%C3%B6rd%22%2f1",
        VALUE.encode().decode("latin-1"),
        json.dumps(VALUE.encode().decode("latin-1")),
        VALUE.encode("latin-1").decode("utf-8", "replace"),
        VALUE.encode().decode("ascii", "replace"),
        VALUE.encode().hex(),
        json.dumps(json.dumps({"k": VALUE})),
        json.dumps(json.dumps(VALUE, ensure_ascii=False), ensure_ascii=False),
    ],
)
def test_a_value_is_masked_however_it_is_spelled(form: str) -> None:
    masked = Mask([VALUE])(f"before {form} after {form}")
    assert VALUE not in masked
    assert "w\u00f6rd" not in masked.lower()
    assert quote("w\u00f6rd") not in masked
    assert masked.count("[secret]") == 2
    assert masked.startswith("before ")
    assert not {"p", "ss", "w", "rd"} & set(re.findall("[a-z]+", masked.lower()))


@pytest.mark.parametrize("before", ["", "a", "ab", "abc", 'the body: {"token": "'])
@pytest.mark.parametrize("after", ["", "z", "yz", '"}'])
@pytest.mark.parametrize("encode", [base64.b64encode, base64.urlsafe_b64encode])
def test_a_value_is_masked_within_something_that_was_encoded_as_a_whole(
    before: str, after: str, encode: Callable[[bytes], bytes]
) -> None:
    """As gateways hand on bodies that they take for binary."""
    encoded = encode(f"{before}{VALUE}{after}".encode()).decode()
    masked = Mask([VALUE])(encoded)
    assert masked.count("[secret]") == 1
    left = "".join(masked.split("[secret]"))
    # What is left of it besides its neighbours: bits of the first and of the last character.
    assert len(left) <= len(base64.b64encode(f"{before}{after}".encode())) + 4
    assert Mask(["abc"])(base64.b64encode(b"xabcy").decode()) == "eGFiY3k="


def test_a_long_value_is_masked_in_its_usual_spellings() -> None:
    value = "aB3/" * 4_000
    assert Mask([value])(f"{value} {quote(value, safe='')}") == "[secret] [secret]"


def test_a_value_that_was_read_as_latin_1_is_masked_in_an_excerpt() -> None:
    echoed = "straße-geheim".encode().decode("latin-1").encode()
    shown = decode_excerpt(echoed, parse_headers([]), size=len(echoed), truncated=False)
    assert Mask(["straße-geheim"])(shown) == "[secret]"


def test_a_value_that_was_cut_off_is_masked() -> None:
    mask = Mask(["correct horse battery"])
    assert mask("it is correct hor", truncated=True) == "it is [secret]"
    assert mask("it is correct hor", truncated=False) == "it is correct hor"
    assert mask("it is cor", truncated=True) == "it is cor"


def test_the_longer_value_is_masked_as_a_whole() -> None:
    assert Mask(["abcd", "abcdefgh"])("abcdefgh abcd") == "[secret] [secret]"


@pytest.mark.parametrize("secret", ["2020", "5432", "2525", "pass%"])
def test_a_short_secret_masks_no_ordinary_text_beside_a_percent_sign(secret):
    text = "HTTP 200 OK, int32, 100% done, password"
    assert Mask([secret])(text) == text


def test_masking_json_leaves_nothing_to_the_garbage_collector():
    mask = Mask(["hunter2"])
    reference = weakref.ref(mask)
    mask.mask_json({"a": ["hunter2"]})
    del mask
    assert reference() is None
