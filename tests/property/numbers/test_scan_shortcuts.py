"""The scan for secret values finds what a regular expression would."""

import html
import json
import re
from base64 import b64encode
from urllib.parse import quote, quote_plus

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from tocsin.domain.secrets.encodings import _TOKEN, _escaped_forms, encoded_forms
from tocsin.domain.secrets.value_masking import MASK, Mask


def build_reference(secrets):
    """Match the secrets' encoded forms, and their spellings in a URL.

    A secret's own percent sign is ambiguous, so such a secret must be encoded consistently.
    """
    forms = [re.escape(form) for secret in secrets for form in encoded_forms(secret) if form]
    for secret in secrets:
        if "%" in secret:
            forms.append(re.escape(quote(quote(secret))))
            continue
        spellings = (
            [f"%(?:25)*{byte:02x}", *[re.escape(chr(byte))] * (byte < 128), *[r"\+"] * (byte == 32)]
            for byte in secret.encode()
        )
        forms.append("".join(f"(?:{'|'.join(ways)})" for ways in spellings))
    return re.compile("|".join(forms), re.IGNORECASE)


SECRETS = st.text(min_size=4, max_size=24) | st.text('aks +%/&"ü\\\u017f', min_size=4, max_size=12)
SECRETS |= st.text("aK25f_ %", min_size=4, max_size=8)
SPELLINGS = (
    lambda text: f"%{ord(text[0]):02X}{text[1:]}",
    lambda text: f"%{text[:-1]}%2525{ord(text[-1]):02x}",
    str,
    str.upper,
    str.swapcase,
    quote,
    quote_plus,
    html.escape,
    lambda text: quote(quote(text)),
    lambda text: text.replace(" ", "+"),
    lambda text: json.dumps(json.dumps(text)),
    lambda text: b64encode(text.encode()).decode(),
    lambda text: b64encode(b"user:" + text.encode()).decode(),
    lambda text: text.translate({ord("s"): "\u017f", ord("k"): "\u212a", ord("i"): "\u0131"}),
)


@st.composite
def answers(draw: st.DrawFn) -> tuple[tuple[str, ...], str]:
    secrets = tuple(draw(st.lists(SECRETS, min_size=1, max_size=2)))
    parts = []
    for _ in range(draw(st.integers(0, 3))):
        spelled = draw(st.sampled_from(SPELLINGS))(draw(st.sampled_from(secrets)))
        cut = draw(st.integers(0, len(spelled)))
        parts += [draw(st.text(max_size=12)), spelled[:cut] if draw(st.booleans()) else spelled]
    return secrets, "".join(parts) + draw(st.text(max_size=6))


@given(st.from_regex(_TOKEN, fullmatch=True))
def test_escaping_does_not_change_a_token(token: str) -> None:
    assert _escaped_forms(token) == {token}


@pytest.mark.slow
@given(answers())
@example((("pass word",), "pass+word"))
@example((("sesame",), "\u017fe\u017fame"))
@example((("a%25b",), "a%252525b"))
@example((("abc-xyz",), "%abc%2dxyz"))
@example((("25ab-x",), "%25a%62-x"))
@example((("A00:",), "%4A00%253A"))
def test_no_spelling_of_a_secret_is_left(answer):
    secrets, text = answer
    reference = build_reference(secrets)
    assert not [part for part in Mask(secrets)(text).split(MASK) if reference.search(part)]
    if "%" not in text and "+" not in text and not reference.search(text):
        assert Mask(secrets)(text) == text


@given(answers())
def test_the_quick_check_of_a_truncated_text_changes_nothing(answer):
    secrets, text = answer
    mask = Mask(secrets)
    whole = mask(text)
    size = mask.partial_secret_length(whole)
    expected = whole[:-size] + MASK if size >= 4 else whole
    assert mask(text, truncated=True) == expected
