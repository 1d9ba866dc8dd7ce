"""Construction of an email from a notification: headers, plain text and HTML."""

import hashlib
import re
from collections.abc import Sequence
from dataclasses import dataclass
from email.headerregistry import Address
from email.message import EmailMessage
from email.policy import SMTP, SMTPUTF8
from email.utils import format_datetime

import idna

from tocsin.channels import alert_body, texts
from tocsin.channels.email_html import render_html
from tocsin.channels.email_outline import MAX_ERROR, MAX_OUTPUT, outline_email
from tocsin.channels.links import format_links
from tocsin.domain.alerts.notification import Notification
from tocsin.domain.schedule.zones import to_local_datetime

_ADDRESS = re.compile(r"(?P<name>[^<>]*)<(?P<named>[^<>]+)>|(?P<plain>[^<>]+)")
_LOCAL = re.compile(
    r"[^\s\x00-\x20\x7f-\x9f()<>@,;:\\\"\[\].]+(\.[^\s\x00-\x20\x7f-\x9f()<>@,;:\\\"\[\].]+)*"
)
_ID = re.compile(r"[A-Za-z0-9._-]{1,120}")
_NAME_BYTES = 45
"""The longest display name that fits in one encoded word; clients put spaces between several."""


def parse_address(text: str) -> Address:
    """Parse an address such as ``ops@example.com`` or ``On Call <ops@example.com>``.

    The domain is converted to ASCII. Raises ``ValueError`` if the address is malformed.
    """
    expected = "must be an address such as ops@example.com or On Call <ops@example.com>"
    match = _ADDRESS.fullmatch(texts.one_line(text))
    if match is None:
        raise ValueError(f"{text[:100]!r} {expected}")
    local, at, domain = (match["named"] or match["plain"]).strip().rpartition("@")
    if not at or len(local.encode()) > 64 or not _LOCAL.fullmatch(local):
        raise ValueError(f"{text[:100]!r} {expected}")
    try:
        domain = idna.encode(domain, uts46=True).decode("ascii")
    except idna.IDNAError:
        raise ValueError(f"{text[:100]!r} {expected}: its domain is invalid") from None
    name = (match["name"] or "").strip().strip('"')
    return Address(texts.truncate_bytes(name, _NAME_BYTES), local, domain)


@dataclass(frozen=True, kw_only=True, slots=True)
class EncodedEmail:
    """An encoded email with its SMTP sender and recipients."""

    id: str
    """The email's ``Message-ID``."""
    sender: str
    to: Sequence[str]
    content: bytes
    utf8: bool
    """Whether an address has a non-ASCII local part, which requires SMTPUTF8."""


def build_email(
    notice: Notification, sender: Address, to: Sequence[Address], first: str | None
) -> EncodedEmail:
    """Build the email. ``first`` is the id of the incident's first email, used for threading."""
    utf8 = not all(address.username.isascii() for address in (sender, *to))
    identity = f"<{_make_header_safe_key(notice.key)}@{sender.domain}>"
    message = EmailMessage(policy=SMTPUTF8 if utf8 else SMTP)
    message["Subject"] = _escape_encoded_words(texts.format_headline(notice))
    message["From"] = sender
    message["To"] = to
    message["Date"] = format_datetime(to_local_datetime(notice.at, texts.get_timezone(notice)))
    message["Message-ID"] = identity
    if first is not None and first != identity:
        message["In-Reply-To"] = first
        message["References"] = first
    message["Auto-Submitted"] = "auto-generated"
    message["X-Auto-Response-Suppress"] = "All"
    message.set_content(_render_plain_text(notice), cte="quoted-printable")
    message.add_alternative(render_html(notice), subtype="html", cte="quoted-printable")
    recipients = [address.addr_spec for address in to]
    return EncodedEmail(
        id=identity, sender=sender.addr_spec, to=recipients, content=message.as_bytes(), utf8=utf8
    )


def _make_header_safe_key(key: str) -> str:
    """Return the notification's key, or its hash if the key is not valid in a header."""
    return key if _ID.fullmatch(key) else hashlib.sha256(key.encode()).hexdigest()


def _escape_encoded_words(text: str) -> str:
    """Prevent mail clients from decoding RFC 2047 encoded words in the text."""
    return text.replace("=?", "=\u200b?")


def _render_plain_text(notice: Notification) -> str:
    run, links = notice.output, "\n".join(format_links(notice))
    if notice.incident.subjects[1:]:
        outline = outline_email(notice)
        lines = [
            f"{group.names}: {group.status}" + (f". {group.error}" if group.error else "")
            for group in outline.groups
        ]
        causes = map(":\n".join, outline.causes)
        body = [*causes, links, "\n".join(outline.actions), "\n".join([*lines, *outline.notes])]
    else:
        text = alert_body.body_text(notice, error=MAX_ERROR, excerpt=0 if run else MAX_OUTPUT)
        body = [text, "" if run is None else texts.clean_lines(run.text), links]
    parts = [texts.format_headline(notice), *body, texts.format_footer(notice)]
    return "\n\n".join(part for part in parts if part) + "\n"
