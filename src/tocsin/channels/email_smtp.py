"""SMTP delivery, and the translation of SMTP errors into advice."""

import asyncio
import ipaddress
import re
import socket
import ssl
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any, Final, TypeGuard

from aiosmtplib import (
    SMTP,
    SMTPAuthenticationError,
    SMTPConnectError,
    SMTPException,
    SMTPNotSupported,
    SMTPRecipientsRefused,
    SMTPResponse,
    SMTPResponseException,
    SMTPSenderRefused,
    SMTPServerDisconnected,
)

from tocsin.channels.email_message import EncodedEmail
from tocsin.channels.email_oauth import TokenSource
from tocsin.channels.port import NotificationError, Transport
from tocsin.channels.texts import one_line, truncate
from tocsin.delivery.http.tls import describe_handshake_error
from tocsin.domain.instant import MINUTE, Millis

CONNECT_TIMEOUT: Final = 10.0
"""Connection timeout per IP address, in seconds."""
TIMEOUT: Final = 20.0
"""Timeout for each SMTP reply, in seconds."""
TOTAL_TIMEOUT: Final = 60.0
"""Timeout for the whole delivery, in seconds."""
QUIT_TIMEOUT: Final = 2.0
"""Timeout for QUIT, in seconds."""

STARTTLS, TLS, PLAIN = "starttls", "tls", "none"
PORTS: Final[Mapping[str, int]] = {STARTTLS: 587, TLS: 465, PLAIN: 25}

QUOTA_DELAY: Final = 15 * MINUTE
_QUOTA = re.compile(r"^5\.4\.5\b|SubmissionQuotaExceeded")
"""The sending limits of Gmail and Microsoft 365, which are temporary despite their 5xx codes."""
_PASSWORD_DISABLED = re.compile(
    r"^5\.7\.(?:30|9)\b|basic authentication is disabled|security defaults"
)
_USE_OAUTH = "does not accept account passwords; set up OAuth (oauth_token_url)"


class _NoLoginMethod(SMTPException):
    """The server offers login methods, but none that Tocsin can use with a password."""

    def __init__(self, offered: Sequence[str]) -> None:
        super().__init__("no login method in common")
        self.offered = sorted({method.upper() for method in offered})


class _Refused(Exception):
    """The server refused before it got the message, which may be because of the greeting."""

    def __init__(self, greeting: str, error: NotificationError) -> None:
        super().__init__(greeting)
        self.greeting = greeting
        self.error = error


class _Client(SMTP):
    """Records how far it got, and the login methods that aiosmtplib forgets when a login fails."""

    has_begun_message = False

    async def data(self, *args: Any, **kwargs: Any) -> SMTPResponse:
        self.has_begun_message = True
        return await super().data(*args, **kwargs)

    async def login(self, *args: Any, **kwargs: Any) -> SMTPResponse:
        try:
            return await super().login(*args, **kwargs)
        except SMTPException as error:
            if self.server_auth_methods and not self.supported_auth_methods:
                raise _NoLoginMethod(self.server_auth_methods) from error
            raise


@dataclass(frozen=True, kw_only=True, slots=True)
class MailServer:
    """The connection settings of an SMTP server."""

    host: str
    port: int
    security: str
    """`STARTTLS`, `TLS` or `PLAIN`. The certificate must match the host."""
    user: str
    password: str
    greetings: Sequence[str | None] = (None,)
    """The names or IP addresses to try greeting with; ``None`` is the connection's own address."""
    tokens: TokenSource | None = None

    @property
    def endpoint(self) -> str:
        """The host and port, for error messages."""
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    async def send(
        self, mail: EncodedEmail | None, transport: Transport, tls: ssl.SSLContext, *, now: Millis
    ) -> Mapping[str, tuple[int, str]]:
        """Send an email and return the recipients that the server rejected.

        Without an email, only logs in. Raises ``NotificationError`` if no recipient was accepted.
        """
        refusals = []
        for greeting in self.greetings:
            try:
                return await self._send_as(greeting, mail, transport, tls, now)
            except _Refused as refusal:
                refusals.append(refusal)
        raise _combine_refusals(refusals)

    async def _send_as(
        self,
        greeting: str | None,
        mail: EncodedEmail | None,
        transport: Transport,
        tls: ssl.SSLContext,
        now: Millis,
    ) -> Mapping[str, tuple[int, str]]:
        rejected: dict[str, SMTPResponse] = {}
        try:
            async with asyncio.timeout(TOTAL_TIMEOUT):
                sock = await self._open_socket(await transport.addresses(self.host, self.port))
                greeting = _format_ehlo_name(greeting or sock.getsockname()[0])
                smtp = self._create_client(sock, greeting, tls, now)
                try:
                    await smtp.connect()
                    if mail is not None:
                        options = ["SMTPUTF8", "BODY=8BITMIME"] if mail.utf8 else []
                        rejected, _ = await smtp.sendmail(
                            mail.sender, mail.to, mail.content, mail_options=options
                        )
                except BaseException as error:
                    smtp.close()
                    if _may_concern_greeting(error) and not smtp.has_begun_message:
                        raise _Refused(greeting, self._translate_error(error)) from error
                    raise
        except TimeoutError as error:
            hint = f"; port {self.port} needs security tls" if self._expects_tls else ""
            raise NotificationError(f"{self.endpoint} timed out{hint}") from error
        except ssl.SSLError as error:
            raise NotificationError(self._tls_error(error)) from error
        except SMTPException as error:
            if self.tokens and isinstance(error, SMTPAuthenticationError):
                self.tokens.invalidate()
            raise self._translate_error(error) from error
        except OSError as error:
            raise NotificationError(
                f"{self.endpoint} is unreachable: {error.strerror or error}"
            ) from error
        # The email was accepted, so errors while closing do not matter.
        with suppress(SMTPException, OSError):
            await smtp.quit(timeout=QUIT_TIMEOUT)
        smtp.close()
        return {
            address: (response.code, response.message) for address, response in rejected.items()
        }

    async def _open_socket(self, addresses: Sequence[str]) -> socket.socket:
        """Connect to the first reachable address."""
        loop = asyncio.get_running_loop()
        last: OSError = ConnectionError("there is no address")
        for address in addresses:
            family = socket.AF_INET6 if ":" in address else socket.AF_INET
            sock = socket.socket(family, socket.SOCK_STREAM)
            sock.setblocking(False)
            try:
                async with asyncio.timeout(CONNECT_TIMEOUT):
                    await loop.sock_connect(sock, (address, self.port))
            except OSError as error:
                sock.close()
                last = error
            except BaseException:
                sock.close()
                raise
            else:
                return sock
        raise last

    def _create_client(
        self, sock: socket.socket, greeting: str, tls: ssl.SSLContext, now: Millis
    ) -> _Client:
        return _Client(
            hostname=self.host,
            sock=sock,
            use_tls=self.security == TLS,
            start_tls=self.security == STARTTLS,
            tls_context=tls,
            username=self.user or None,
            password=self.password or None,
            oauth_token_generator=partial(self.tokens.get, now) if self.tokens else None,
            local_hostname=greeting,
            timeout=TIMEOUT,
        )

    @property
    def _expects_tls(self) -> bool:
        """Whether the server probably needs TLS from the start, but the channel does not use it."""
        return self.port == PORTS[TLS] and self.security != TLS

    def _tls_error(self, error: ssl.SSLError) -> str:
        if error.reason == "WRONG_VERSION_NUMBER":
            return f"{self.endpoint} does not begin with TLS: set security to starttls"
        return describe_handshake_error(error, self.endpoint)

    def _translate_error(self, error: SMTPException) -> NotificationError:
        """Convert an SMTP exception into a notification error with advice."""
        if isinstance(error.__cause__, ssl.SSLError):
            return NotificationError(self._tls_error(error.__cause__))
        if isinstance(error, SMTPRecipientsRefused):
            # Retry if any recipient was only deferred (4xx).
            refusal = min(error.recipients, key=lambda rejected: rejected.code)
            reply = format_reply(refusal.code, refusal.message)
            return _reply_error(f"{self.endpoint} refused {refusal.recipient}: {reply}", refusal)
        if isinstance(error, SMTPResponseException):
            text = f"{self.endpoint} returned {format_reply(error.code, error.message)}"
            return _reply_error(text + self._suggest_fix(error), error)
        reason = str(error.message)
        if isinstance(error, SMTPNotSupported):
            text = f"{self.endpoint} does not accept non-ASCII characters before the @"
            return NotificationError(text, permanent=True)
        if "STARTTLS" in reason and "AUTH" not in reason:
            text = f"{self.endpoint} offers no STARTTLS: set security to tls, or to none"
            return NotificationError(text, permanent=True)
        if "XOAUTH2" in reason:
            text = f"{self.endpoint} does not support OAuth (XOAUTH2): use a password instead"
            return NotificationError(text, permanent=True)
        if isinstance(error, _NoLoginMethod):
            problem = f"offers only {' and '.join(error.offered)}: enable PLAIN or LOGIN on it"
            text = f"{self.endpoint} {_USE_OAUTH if 'XOAUTH2' in error.offered else problem}"
            return NotificationError(text, permanent=True)
        if "auth" in reason.lower():
            text = f"{self.endpoint} does not offer authentication: leave out user and password"
            return NotificationError(text, permanent=True)
        return NotificationError(f"{self.endpoint} is unreachable: {one_line(reason)}")

    def _suggest_fix(self, error: SMTPResponseException) -> str:
        if not is_permanent_failure(error.code, error.message):
            return ""
        if "SmtpClientAuthentication is disabled" in error.message:
            return ": enable authenticated SMTP for this mailbox"
        if "Application-specific password required" in error.message:
            return ": create an app password for this account, and use it as password"
        if self.password and _PASSWORD_DISABLED.search(error.message):
            return f": it {_USE_OAUTH}"
        if isinstance(error, SMTPAuthenticationError):
            if self.tokens:
                return ": check user, oauth_scope and the application's permission to send"
            return ": check user and password"
        if error.code == 530:
            return ": set user and password"
        if isinstance(error, SMTPSenderRefused):
            return ": set a sender that it accepts (from)"
        return ""


def _may_concern_greeting(error: BaseException) -> TypeGuard[SMTPException]:
    """Whether an error is a refusal of a kind with which servers react to a greeting.

    Many accept the greeting itself, and then refuse the sender or the recipients. A refused login
    is not repeated, because that would hasten a lockout.
    """
    if isinstance(error, SMTPConnectError | SMTPAuthenticationError):
        return False
    if isinstance(error, SMTPRecipientsRefused):
        return any(map(_may_concern_greeting, error.recipients))
    if isinstance(error, SMTPResponseException):
        return not _QUOTA.search(error.message)
    return isinstance(error, SMTPServerDisconnected)


def _combine_refusals(refusals: Sequence[_Refused]) -> NotificationError:
    """Return the error of a delivery that was refused with each greeting."""
    errors = [refusal.error for refusal in refusals]
    texts = "; then ".join(dict.fromkeys(map(str, errors)))
    greetings = " and ".join(refusal.greeting for refusal in refusals)
    return NotificationError(
        f"{texts} (greeted as {greetings}; ehlo_name sets the greeting)",
        permanent=all(error.permanent for error in errors),
    )


def is_permanent_failure(code: int, message: str) -> bool:
    """Return whether an SMTP reply is a permanent failure, so that a retry cannot succeed."""
    return code >= 500 and not _QUOTA.search(message)


def _reply_error(text: str, reply: SMTPResponseException) -> NotificationError:
    return NotificationError(
        text,
        permanent=is_permanent_failure(reply.code, reply.message),
        retry_after=QUOTA_DELAY if _QUOTA.search(reply.message) else None,
    )


def format_reply(code: int, message: str) -> str:
    """Format an SMTP reply as one short line."""
    return f"{code} {truncate(one_line(message), 200)}".rstrip()


def _format_ehlo_name(name: str) -> str:
    """Put an IP address in brackets, as RFC 5321 asks; a host name stays as it is."""
    try:
        address = ipaddress.ip_address(name.partition("%")[0])
    except ValueError:
        return name
    return f"[IPv6:{address}]" if address.version == 6 else f"[{address}]"
