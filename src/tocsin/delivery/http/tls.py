"""Outgoing TLS: trust, session resumption and error messages."""

import ssl
from collections import OrderedDict
from typing import Any

from tocsin.client.tls import create_context

_MAX_SESSIONS = 4_096
"""The maximum number of cached TLS sessions, which take about 8 KiB each."""

_MAX_UNREAD = 1_024
"""The maximum connections whose session is not cached yet; each holds 32 KiB until then."""

_EXPIRED, _NOT_YET, _SELF_SIGNED, _SELF_SIGNED_ROOT, _UNKNOWN_ISSUER = 10, 9, 18, 19, 20
_REMEDIES = {
    _EXPIRED: "renew it",
    _NOT_YET: "check the clocks",
    _SELF_SIGNED: "add it to the system's trust store, or use one from a known authority",
    _SELF_SIGNED_ROOT: "add its authority to the system's trust store or to SSL_CERT_FILE",
    _UNKNOWN_ISSUER: "add its authority to the trust store or SSL_CERT_FILE, or send the chain",
}

_ALERTS = {
    "SSLV3_ALERT_HANDSHAKE_FAILURE": "no cipher in common, or it requires a client certificate",
    "TLSV13_ALERT_CERTIFICATE_REQUIRED": "it requires a client certificate",
    "TLSV1_ALERT_PROTOCOL_VERSION": "it supports neither TLS 1.2 nor 1.3",
    "UNSUPPORTED_PROTOCOL": "it supports neither TLS 1.2 nor 1.3",
}


class ResumingContext(ssl.SSLContext):
    """A client TLS context that resumes the previous session when reconnecting to a host.

    A resumed handshake skips certificate verification, which was done for the same host and context
    when the session was created.
    """

    _sessions: OrderedDict[str, ssl.SSLSession]
    _unread: dict[str, ssl.SSLObject]
    """Connections whose session has not been read yet, by host."""

    def __new__(cls, protocol: int) -> ResumingContext:
        """Create a context without sessions; only ``create_context`` calls this."""
        context = super().__new__(cls, protocol)
        context._sessions = OrderedDict()
        context._unread = {}
        context.set_alpn_protocols(["http/1.1"])
        return context

    def wrap_bio(
        self,
        incoming: ssl.MemoryBIO,
        outgoing: ssl.MemoryBIO,
        server_side: bool = False,
        server_hostname: str | bytes | None = None,
        session: ssl.SSLSession | None = None,
    ) -> ssl.SSLObject:
        """Begin a handshake, resuming the host's cached session."""
        if session is None and isinstance(server_hostname, str):
            if server_hostname in self._unread:
                self._read_session(server_hostname)
            session = self._sessions.get(server_hostname)
            if session is not None:
                self._sessions.move_to_end(server_hostname)
        return super().wrap_bio(incoming, outgoing, server_side, server_hostname, session)

    def remember_session(self, tls: ssl.SSLObject) -> bool:
        """Queue a connection's TLS session for caching; return whether it was queued.

        Reading a session takes 0.4 ms, so that is left to `read_next_session` or to the host's next
        handshake. Resumed sessions are skipped, since the cached session stays valid.
        """
        host = tls.server_hostname
        if host is None or tls.session_reused or len(self._unread) >= _MAX_UNREAD:
            return False
        self._unread[host] = tls
        return True

    def read_next_session(self) -> bool:
        """Cache the TLS session of the next queued connection; return whether more are queued."""
        if self._unread:
            self._read_session(next(iter(self._unread)))
        return bool(self._unread)

    def _read_session(self, host: str) -> None:
        session = self._unread.pop(host).session
        if session is None or not session.has_ticket:
            return
        self._sessions[host] = session
        self._sessions.move_to_end(host)
        if len(self._sessions) > _MAX_SESSIONS:
            self._sessions.popitem(last=False)

    def forget_session(self, host: str) -> None:
        """Drop a host's cached session."""
        self._sessions.pop(host, None)
        self._unread.pop(host, None)


def system_context() -> ssl.SSLContext:
    """Return a context that trusts the system's store (``SSL_CERT_FILE``, ``SSL_CERT_DIR``)."""
    return create_context(system=True, kind=ResumingContext)


def describe_handshake_error(error: ssl.SSLError, endpoint: str) -> str:
    """Return the error message, with a suggested fix, for a failed TLS handshake with a host."""
    if isinstance(error, ssl.SSLCertVerificationError):
        what = f"the certificate of {endpoint} is not accepted: {error.verify_message.rstrip('.')}"
        remedy = _REMEDIES.get(error.verify_code)
        return f"{what}; {remedy}" if remedy else what
    if error.reason in {"WRONG_VERSION_NUMBER", "HTTP_REQUEST", "PACKET_LENGTH_TOO_LONG"}:
        return f"{endpoint} does not use TLS; use http://, or its TLS port"
    return f"the TLS handshake with {endpoint} failed: {describe_ssl_error(error)}"


def describe_ssl_error(error: ssl.SSLError) -> str:
    """Return a readable message for an OpenSSL error or a TLS alert from the peer."""
    reason: Any = error.reason
    text = str(reason or type(error).__name__).lower().replace("_", " ")
    meaning = _ALERTS.get(reason)
    return f"{text}; {meaning}" if meaning else text
