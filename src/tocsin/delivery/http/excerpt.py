"""Response excerpts that are safe to store and print."""

import codecs
import re

from tocsin.delivery.http.headers import ResponseHeaders

_CONTROL_BYTES = bytes(b for b in range(0x20) if b not in b"\t\n\r") + b"\x7f"
_CONTROL = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f]")
_PICTURES = {
    **{chr(code): chr(0x2400 + code) for code in _CONTROL_BYTES},
    "\x7f": "\u2421",
    **dict.fromkeys(map(chr, range(0x80, 0xA0)), "\ufffd"),
}
_BYTE_ORDER_MARKS = {
    "utf-16": (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE),
    "utf-32": (codecs.BOM_UTF32_LE, codecs.BOM_UTF32_BE),
}
_COMPRESSED = re.compile(r"<[^<>]{0,40}, \d+ bytes>")


def decode_excerpt(
    start: bytes | bytearray, section: ResponseHeaders, *, size: int, truncated: bool
) -> str:
    """Decode the first bytes of a response body into text that is safe to print and store.

    Uses the response's charset; undecodable bytes become U+FFFD. Control characters other than tab
    and line ends become Unicode control pictures (from U+2400). A compressed body is replaced by a
    note with its ``size``: ``<gzip, 312 bytes>``.
    """
    if not start:
        return ""
    if (
        section.ascii
        and start.isascii()
        and len(start.translate(None, _CONTROL_BYTES)) == len(start)
    ):
        return start.decode("ascii")
    if section.encoding is not None:
        name = _CONTROL.sub("", section.encoding)[:40]
        return f"<{name}, {size} bytes>"
    try:
        charset = codecs.lookup(section.charset).name
    except LookupError:  # a well-formed but unknown name, such as iso-8859-99
        charset = "utf-8"
    if not start.startswith(_BYTE_ORDER_MARKS.get(charset, b"")):
        charset += "-le"  # As in browsers. Python's decoder would raise an error.
    decoder = codecs.getincrementaldecoder(charset)("replace")
    # Drop a partial character left at the end by truncation.
    text = decoder.decode(start, final=not truncated)
    if _CONTROL.search(text):
        # A callback for each one would stop the node for half a second per megabyte.
        for control, picture in _PICTURES.items():
            text = text.replace(control, picture)
    return text


def is_compressed(excerpt: str) -> bool:
    """Whether an excerpt is only the note that ``decode_excerpt`` gives for a compressed body."""
    return _COMPRESSED.fullmatch(excerpt) is not None
