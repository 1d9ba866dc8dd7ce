"""The email channel. The messages of an incident form one thread."""

import asyncio
import socket
import ssl
import time
from collections.abc import Mapping
from dataclasses import replace
from email.headerregistry import Address
from functools import cache

from tocsin.channels.email_message import build_email, parse_address
from tocsin.channels.email_oauth import OAUTH_SETTINGS, TokenSource, validate_oauth_settings
from tocsin.channels.email_smtp import (
    PLAIN,
    PORTS,
    STARTTLS,
    TLS,
    MailServer,
    format_reply,
    is_permanent_failure,
)
from tocsin.channels.port import ChannelKind, ConnectionProbe, NotificationError, Transport
from tocsin.channels.settings import Setting, SettingType, SettingValues, daily_summary_setting
from tocsin.client.tls import create_context
from tocsin.delivery.http import CallFailed
from tocsin.delivery.http.url import parse_url
from tocsin.domain.alerts.notification import Notification, NotificationType
from tocsin.domain.errors import FieldProblem
from tocsin.domain.instant import SECOND
from tocsin.domain.jobs.model import Json
from tocsin.engine.notifier_port import PartialDeliveryError


class Email(ChannelKind):
    """The SMTP email channel kind, which validates its settings and creates channels."""

    name = "email"
    title = "Email"
    settings = (
        Setting(
            name="host",
            address=True,
            description="The SMTP server.",
            required=True,
            example="smtp.example.com",
        ),
        Setting(
            name="port",
            address=True,
            description="By default 587 with STARTTLS, 465 with TLS and 25 with neither.",
            form=SettingType.NUMBER,
            lowest=1,
            highest=65_535,
        ),
        Setting(
            name="security",
            address=True,
            description="How the connection is encrypted; the certificate must match the host.",
            form=SettingType.CHOICE,
            choices=(STARTTLS, TLS, PLAIN),
            default=STARTTLS,
        ),
        Setting(name="user", description="The user name, if the server requires one."),
        Setting(name="password", description="The password of the user.", secret=True),
        Setting(
            name="from",
            description="The sender.",
            required=True,
            example="Tocsin <tocsin@example.com>",
        ),
        Setting(
            name="to",
            description="The recipients.",
            form=SettingType.TEXTS,
            required=True,
            example='["ops@example.com"]',
        ),
        Setting(
            name="ehlo_name",
            description="The name with which Tocsin greets the server. By default the machine's "
            "host name if that has a dot. Otherwise its address, and then the sender's domain.",
            example="tocsin.example.com",
            section="Greeting",
        ),
        *OAUTH_SETTINGS,
        daily_summary_setting(name),
    )

    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        """Create the email channel kind; a ``tls`` context replaces the system's trust store."""
        self._tls = tls

    def validate(self, settings: Mapping[str, Json]) -> list[FieldProblem]:
        """Validate the settings, including addresses, OAuth, and TLS if there is a login."""
        found = super().validate(settings)
        invalid = {problem.field for problem in found}
        values = SettingValues(self.settings, settings)
        for field, texts in (("from", [values.text("from")]), ("to", values.text_list("to"))):
            for text in texts if field not in invalid else ():
                try:
                    parse_address(text)
                except ValueError as error:
                    found.append(FieldProblem(field=field, message=str(error)))
                    break
        for field in ("host", "ehlo_name"):
            if field not in invalid and values.text(field):
                try:
                    _normalize_host(values.text(field))
                except ValueError as error:
                    found.append(FieldProblem(field=field, message=str(error)))
        if "oauth_token_url" not in invalid:
            found += validate_oauth_settings(values)
        signs_in = values.text("password") or values.text("oauth_token_url")
        if signs_in and values.text("security") == PLAIN:
            message = "must be starttls or tls, so that passwords are not sent in plain text"
            found.append(FieldProblem(field="security", message=message))
        return found

    def list_endpoints(self, settings: Mapping[str, Json]) -> list[tuple[str, int]]:
        """Return the mail server, and the server that issues its tokens."""
        values = SettingValues(self.settings, settings)
        endpoints = super().list_endpoints(settings)
        port = values.number("port") or PORTS.get(values.text("security"))
        if port is None:  # A secret has the setting.
            return endpoints
        return [(values.text("host").strip("[]").lower(), port), *endpoints]

    async def probe(
        self, settings: Mapping[str, Json], transport: Transport, _connect: ConnectionProbe
    ) -> None:
        """Connect to the mail server and log in."""
        await self.make(settings, transport).log_in()

    def make(self, settings: Mapping[str, Json], transport: Transport) -> EmailChannel:
        """Create a channel from validated settings."""
        return EmailChannel(SettingValues(self.settings, settings), transport, self._tls)


@cache
def _default_tls_context() -> ssl.SSLContext:
    return create_context(system=True)


class EmailChannel:
    """Emails incident notifications to a list of recipients.

    ``notify`` returns the ``Message-ID`` of the incident's first email, for threading. After a
    partial delivery, the current email's id and the recipients reached are saved too, so that a
    retry skips those recipients.
    """

    def __init__(
        self, values: SettingValues, transport: Transport, tls: ssl.SSLContext | None
    ) -> None:
        security = values.text("security")
        self._transport = transport
        self._sender = parse_address(values.text("from"))
        self._to = [parse_address(text) for text in values.text_list("to")]
        ehlo_name = values.text("ehlo_name")
        self._server = MailServer(
            host=_normalize_host(values.text("host")),
            port=values.number("port") or PORTS[security],
            security=security,
            user=values.text("user"),
            password=values.text("password"),
            greetings=[_normalize_host(ehlo_name)] if ehlo_name else _list_greetings(self._sender),
            tokens=TokenSource(values, transport) if values.text("oauth_token_url") else None,
        )
        self._tls = tls

    async def log_in(self) -> None:
        """Connect and log in without sending; raises ``NotificationError`` on failure."""
        tls, now = await self._tls_context(), int(time.time() * SECOND)
        await self._server.send(None, self._transport, tls, now=now)

    async def _tls_context(self) -> ssl.SSLContext:
        if self._tls is not None:
            return self._tls
        return await asyncio.to_thread(_default_tls_context)  # Loading the trust store is slow.

    async def notify(self, notice: Notification) -> str | None:
        """Email a notification, unless it is a minor update that should alert nobody."""
        if notice.quiet:
            return None
        saved = (notice.reference or "").split()
        mail = build_email(notice, self._sender, self._to, saved[0] if saved else None)
        delivered = saved[2:] if saved[1:2] == [mail.id] else []
        to = [address for address in mail.to if address not in delivered]
        if not to:
            return saved[0]
        tls = await self._tls_context()
        rejected = await self._server.send(
            replace(mail, to=to), self._transport, tls, now=notice.at
        )
        test = notice.notification_type is NotificationType.TEST
        first = saved[0] if saved else mail.id
        for address, (code, message) in rejected.items():
            if test or not is_permanent_failure(code, message):
                delivered = [*delivered, *(address for address in to if address not in rejected)]
                raise NotificationError(
                    f"{self._server.endpoint} refused {address}: {format_reply(code, message)}",
                    permanent=is_permanent_failure(code, message),
                    reference=None if test else " ".join([first, mail.id, *delivered]),
                )
        if rejected:
            refusals = "; ".join(
                f"{address}: {format_reply(*reply)}" for address, reply in rejected.items()
            )
            raise PartialDeliveryError(
                f"{self._server.endpoint} refused {refusals}; it accepted the other recipients",
                permanent=True,
                reference=first,
            )
        return notice.reference if test else first


def _list_greetings(sender: Address) -> list[str | None]:
    """Return the names to greet with, in the order in which they are tried.

    RFC 5321 asks for the machine's fully qualified name, which a container lacks, or its address.
    Google Workspace's relay refuses an address and expects the sender's domain, while many shared
    hosts refuse a greeting with a domain of their own.
    """
    if _is_qualified(own := socket.gethostname()):
        return [own]
    return [None, sender.domain] if _is_qualified(sender.domain) else [None]


def _is_qualified(name: str) -> bool:
    return "." in name and name.isascii()


def _normalize_host(text: str) -> str:
    """Normalise a host name or IP address to ASCII; raise ``ValueError`` if it is neither."""
    bracketed = f"[{text}]" if text.count(":") > 1 and not text.startswith("[") else text
    try:
        url = parse_url(f"https://{bracketed}")
    except CallFailed:
        url = None
    if url is None or url.target != "/" or url.authority.endswith(f":{url.port}"):
        raise ValueError("must be only a host name or IP address; the port is a separate setting")
    return url.host
