"""A real SMTP server on this machine, which keeps what it takes."""

import asyncio
import ssl
from base64 import b64decode
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from email.message import EmailMessage
from email.parser import BytesParser
from email.policy import default
from typing import Any

import trustme
from aiosmtpd.smtp import SMTP, AuthResult, Envelope, LoginPassword, Session

HOST = "mail.example"
"""What its certificate says."""
USER, PASSWORD = "tocsin", "correct horse"
BAD_GREETING = "550 Bad HELO - Host impersonating domain name"


@dataclass
class MailBox:
    """A server's address, and the mails that it took."""

    port: int = 0
    mails: list[EmailMessage] = field(default_factory=list)
    envelopes: list[Envelope] = field(default_factory=list)
    users: list[str] = field(default_factory=list)
    greetings: list[str | None] = field(default_factory=list)
    encrypted: list[bool] = field(default_factory=list)
    access_token: str = "token-1"
    refuse: dict[str, str] = field(default_factory=dict)
    """Answers to commands, by the command or the recipient."""
    bad_greetings: dict[str, str] = field(default_factory=dict)
    """By greeting, the command at which it is refused, or ``"close"``."""
    connections: int = 0

    async def handle_EHLO(  # noqa: N802  # as aiosmtpd calls them
        self, server: SMTP, session: Session, envelope: Envelope, name: str, responses: list[str]
    ) -> list[str]:
        if self.bad_greetings.get(name) == "close":
            server.transport.close()
        if self.bad_greetings.get(name) == "EHLO":
            return [BAD_GREETING]
        session.host_name = name
        return responses

    async def handle_HELO(  # noqa: N802  # as aiosmtpd calls them
        self, server: SMTP, session: Session, envelope: Envelope, name: str
    ) -> str:
        if self.bad_greetings.get(name) == "EHLO":
            return BAD_GREETING
        session.host_name = name
        return f"250 {HOST}"

    async def handle_RCPT(  # noqa: N802  # as aiosmtpd calls them
        self, server: SMTP, session: Session, envelope: Envelope, address: str, options: list[str]
    ) -> str:
        if self.bad_greetings.get(session.host_name) == "RCPT":
            return BAD_GREETING
        if address in self.refuse:
            return self.refuse[address]
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_MAIL(  # noqa: N802  # as aiosmtpd calls them
        self, server: SMTP, session: Session, envelope: Envelope, address: str, options: list[str]
    ) -> str:
        if self.bad_greetings.get(session.host_name) == "MAIL":
            return BAD_GREETING
        if "MAIL" in self.refuse:
            return self.refuse["MAIL"]
        envelope.mail_from = address
        return "250 OK"

    async def handle_DATA(  # noqa: N802  # as aiosmtpd calls them
        self, server: SMTP, session: Session, envelope: Envelope
    ) -> str:
        if "DATA" in self.refuse:
            return self.refuse["DATA"]
        assert isinstance(envelope.content, bytes)
        mail = BytesParser(policy=default).parsebytes(envelope.content)
        assert isinstance(mail, EmailMessage)
        self.mails.append(mail)
        self.envelopes.append(envelope)
        self.greetings.append(session.host_name)
        self.encrypted.append(
            session.ssl is not None or server.transport.get_extra_info("sslcontext") is not None
        )
        return "250 OK"

    async def auth_XOAUTH2(self, server: SMTP, args: list[str]) -> AuthResult:  # noqa: N802
        expected = f"user={USER}\x01auth=Bearer {self.access_token}\x01\x01"
        return AuthResult(success=b64decode(args[1]).decode() == expected, handled=False)

    def authenticate(
        self, server: SMTP, session: Session, envelope: Envelope, mechanism: str, data: Any
    ) -> AuthResult:
        known = isinstance(data, LoginPassword) and (
            data.login.decode(),
            data.password.decode(),
        ) == (USER, PASSWORD)
        if known:
            self.users.append(USER)
        return AuthResult(success=known, handled=False, message=self.refuse.get("AUTH"))


class Authority:
    """Who vouches for the server, and the context of a client that believes it."""

    def __init__(self) -> None:
        authority = trustme.CA()
        self.server = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        authority.issue_cert(HOST).configure_cert(self.server)
        self.client = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        authority.configure_trust(self.client)


@asynccontextmanager
async def receiving(
    *, tls: ssl.SSLContext | None = None, starttls: ssl.SSLContext | None = None, **options: Any
) -> AsyncIterator[MailBox]:
    """Take mails on a free port until the end of the block."""
    box = MailBox()

    def speak() -> SMTP:
        box.connections += 1
        return SMTP(
            box,
            hostname=HOST,
            tls_context=starttls,
            authenticator=box.authenticate,
            auth_require_tls=starttls is not None,
            **{"enable_SMTPUTF8": True, **options},
        )

    server = await asyncio.get_running_loop().create_server(speak, "127.0.0.1", 0, ssl=tls)
    box.port = server.sockets[0].getsockname()[1]
    try:
        yield box
    finally:
        server.close()
        await server.wait_closed()
