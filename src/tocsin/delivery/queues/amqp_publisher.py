"""Publishing of AMQP messages with broker confirmation, and classification of failures."""

import asyncio
import re
import ssl
import traceback
from collections.abc import Callable

import aio_pika
from aio_pika import exceptions

from tocsin.delivery.executors.base import Outcome
from tocsin.delivery.http import CallFailed
from tocsin.delivery.http.tls import describe_handshake_error, describe_ssl_error
from tocsin.delivery.queues.amqp_pool import ConnectionPool
from tocsin.delivery.queues.message import Message
from tocsin.domain.duration import format_duration
from tocsin.domain.executions.model import ErrorKind
from tocsin.domain.targets.amqp import MAX_ROUTING_KEY, NACK, AmqpTarget
from tocsin.domain.targets.http import BasicAuth
from tocsin.engine.caller_port import NotStarted

_TEMPORARY_REFUSAL = re.compile(r"connection limit|is down|^INTERNAL_ERROR|^CONNECTION_FORCED")


class Publisher:
    """Publishes persistent AMQP messages, and fails if the broker cannot route one to a queue."""

    def __init__(self, pool: ConnectionPool, may_send: Callable[[], bool]) -> None:
        self.pool = pool
        self._may_send = may_send

    async def publish(self, target: AmqpTarget, message: Message) -> Outcome:
        """Publish a message and await confirmation; raises ``NotStarted`` if the lease is lost."""
        auth = target.request.auth
        assert isinstance(auth, BasicAuth)  # noqa: S101  # by its schema
        login = message.render(auth.username), message.render(auth.password)
        key = message.render(target.routing_key)
        if len(key.encode()) > MAX_ROUTING_KEY:
            reason = f"the rendered routing key is too long; the limit is {MAX_ROUTING_KEY} bytes"
            return Outcome(error_kind=ErrorKind.PROTOCOL, error=reason, started=False)
        content = aio_pika.Message(
            message.body,
            headers={**message.headers, **message.standard_headers},
            content_type=message.content_type,
            delivery_mode=aio_pika.DeliveryMode.PERSISTENT,
            message_id=message.id,
            app_id="tocsin",
        )
        sent = False
        try:
            async with (
                asyncio.timeout(target.time_limit / 1_000),
                self.pool.channel(target.request.url, *login) as channel,
            ):
                exchange = await channel.get_exchange(target.exchange, ensure=False)
                if not self._may_send():
                    raise NotStarted
                sent = True
                await exchange.publish(content, key, mandatory=True)
        except NotStarted:
            raise
        except (Exception, asyncio.CancelledError) as error:
            # The library's errors have no common base, and it cancels the waiters of a dead socket.
            if (task := asyncio.current_task()) and task.cancelling():
                raise asyncio.CancelledError from error
            return _failure_outcome(error, target, key, sent=sent)
        return Outcome(details={"message_id": message.id})


def _failure_outcome(error: BaseException, target: AmqpTarget, key: str, *, sent: bool) -> Outcome:
    broker, kind, code = target.request.url, ErrorKind.PROTOCOL, None
    reason = str(error.args[-1] if error.args else "it was closed")[:500]
    match error:
        case CallFailed():
            kind, text = ErrorKind(error.kind), error.reason
        case exceptions.PublishError():
            code, sent = "NO_ROUTE", False
            text = "the message is unroutable: " + (
                f"no queue is bound to the exchange {target.exchange!r} for the key {key!r}"
                if target.exchange
                else f"the queue {key!r} does not exist"
            )
        case exceptions.DeliveryError():
            code, text = NACK, f"{broker} rejected the message; a queue may be full or unavailable"
        case exceptions.ChannelClosed() | exceptions.ProbableAuthenticationError():
            text = f"{broker} refused: {reason}"
        case exceptions.InvalidFrameError() if "Connection.OpenOk" in reason:
            reply = _find_close_reply(error)
            text = f"{broker} refused the virtual host: {reply}"
            if _TEMPORARY_REFUSAL.search(reply):
                kind = ErrorKind.CONNECTION
            else:
                text += "; check its name and the user's permissions"
        case TimeoutError():
            kind, limit = ErrorKind.TIMEOUT, format_duration(target.time_limit)
            text = (
                f"no confirm from {broker} within {limit}; it may have a memory or disk alarm"
                if sent
                else f"no connection to {broker} within {limit}"
            )
        case ssl.SSLCertVerificationError():
            kind, text = ErrorKind.TLS, describe_handshake_error(error, broker)
        case ssl.SSLError():
            kind, text = ErrorKind.TLS, f"TLS with {broker} failed: {describe_ssl_error(error)}"
        case _:
            kind, text = ErrorKind.CONNECTION, f"the connection to {broker} failed: {reason}"
    return Outcome(
        error_kind=kind, error=text, started=sent, details={"error_code": code} if code else None
    )


def _find_close_reply(error: BaseException) -> str:
    """Return the broker's reason for refusing a connection, which aiormq drops from its error."""
    *_, (raised_in, _) = traceback.walk_tb(error.__traceback__)
    return str(getattr(raised_in.f_locals.get("frame"), "reply_text", "no reason given"))[:500]
