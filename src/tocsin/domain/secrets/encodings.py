"""The encodings in which a secret can appear in text.

The single-file runner includes this module, so it needs only the standard library of Python 3.9.
"""

import base64
import html
import json
import re
from collections.abc import Iterator
from urllib.parse import quote, quote_plus

_MIN_BASE64_FRAGMENT = 8
"""Minimum length of a masked base64 fragment; shorter ones match by chance."""

_HTML_ESCAPES = {ord(character): f"\\u{ord(character):04x}" for character in "<>&'"}
_C1_CONTROLS = dict.fromkeys(range(0x80, 0xA0), "\ufffd")
"""Replaces C1 control characters, as ``decode_excerpt`` does in response bodies."""
_ANSI_C_ESCAPES = {byte: f"\\{byte:o}" for byte in range(128, 256)} | str.maketrans(
    {"\\": r"\\", "'": r"\'", "\t": r"\t", "\n": r"\n", "\r": r"\r"}
)
_URL_SAFE = str.maketrans("+/", "-_")
_TOKEN = re.compile("[A-Za-z0-9_.~-]*")
"""Matches text that no encoding escapes."""


def _base64_fragments(value: bytes) -> Iterator[str]:
    """Yield the strings by which a secret can appear inside longer base64-encoded data."""
    for before in range(3):
        encoded = base64.b64encode(b"\0" * before + value).decode()
        sure = encoded[-(-before * 8 // 6) : (before + len(value)) * 8 // 6]
        if len(sure) >= _MIN_BASE64_FRAGMENT:
            yield sure
            yield sure.translate(_URL_SAFE)


def encoded_forms(value: str) -> set[str]:
    """Return a value, and how it looks in base64, hex, URLs, JSON, HTML and a shell's trace."""
    encoded = base64.b64encode(value.encode()).decode()
    for_urls = encoded.translate(_URL_SAFE)
    return {
        value,
        value.encode().hex(),
        encoded,
        encoded.rstrip("="),
        for_urls,
        for_urls.rstrip("="),
        *_base64_fragments(value.encode()),
        *(() if _TOKEN.fullmatch(value) else _escaped_forms(value)),
    }


def _escaped_forms(value: str) -> set[str]:
    written = json.dumps(value)[1:-1]
    readable = json.dumps(value, ensure_ascii=False)[1:-1]
    # Headers leave as UTF-8, and most servers read them as Latin-1, or as ASCII.
    misread = value.encode().decode("latin-1")
    return {
        value.strip(),
        quote(value, safe=""),
        quote(value),
        quote_plus(value),
        written,
        readable,
        # PHP escapes slashes; Go and others what could end a script in a page.
        written.replace("/", r"\/"),
        readable.replace("/", r"\/"),
        # A body of JSON that comes back as a string of another one.
        json.dumps(written)[1:-1],
        json.dumps(readable, ensure_ascii=False)[1:-1],
        written.translate(_HTML_ESCAPES),
        readable.translate(_HTML_ESCAPES),
        html.escape(value),
        html.escape(value).replace("&quot;", "&#34;").replace("&#x27;", "&#39;"),
        repr(value)[1:-1],
        # bash -x, which writes other bytes than ASCII in octal unless it has a locale.
        value.replace("'", r"'\''"),
        misread.translate(_ANSI_C_ESCAPES),
        misread,
        misread.translate(_C1_CONTROLS),
        json.dumps(misread)[1:-1],
        value.encode("latin-1", "replace").decode("utf-8", "replace"),
        value.encode().decode("ascii", "replace"),
    }
