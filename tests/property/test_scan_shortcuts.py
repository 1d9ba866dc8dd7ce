"""The shortcuts in the scan for secret values do not change its result."""

import html
import json
from base64 import b64encode
from urllib.parse import quote, quote_plus

from hypothesis import example, given
from hypothesis import strategies as st

from tocsin.domain.secrets.encodings import _TOKEN, _escaped_forms
from tocsin.domain.secrets.value_masking import Mask


class Careful(Mask):
    """Looks at every text closely."""

    def __init__(self, values: tuple[str, ...]) -> None:
        super().__init__(values)
        self._starts = {""}

    def _may_contain_secret(self, text: str) -> bool:
        return True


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


@given(answers(), st.booleans())
@example((("pass word",), "pass+word"), False)
@example((("sesame",), "\u017fe\u017fame"), False)
def test_the_fast_scan_masks_the_same_as_the_full_scan(
    answer: tuple[tuple[str, ...], str], truncated: bool
) -> None:
    secrets, text = answer
    assert Mask(secrets)(text, truncated=truncated) == Careful(secrets)(text, truncated=truncated)
