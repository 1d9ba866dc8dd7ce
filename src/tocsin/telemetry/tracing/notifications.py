"""OpenTelemetry spans for the delivery of alert notifications."""

from opentelemetry.context import Context
from opentelemetry.trace import SpanKind, StatusCode, Tracer

from tocsin.domain.alerts.notification import Notification
from tocsin.engine.notifier_port import Notifier
from tocsin.telemetry.tracing.logs import bind_trace_id


class TracedNotifier:
    """A ``Notifier`` that records a span for each delivery attempt."""

    def __init__(self, notifier: Notifier, tracer: Tracer) -> None:
        self._notifier = notifier
        self._tracer = tracer

    async def notify(self, namespace: str, channel: str, notice: Notification) -> str | None:
        """Send a notification in a new trace."""
        span = self._tracer.start_span(
            "notification",
            context=Context(),
            kind=SpanKind.CLIENT,
            attributes={
                "tocsin.namespace": namespace,
                "tocsin.channel": channel,
                "tocsin.notification.type": notice.notification_type.value,
                "tocsin.incidents": [
                    incident.number for incident in notice.combined or [notice.incident]
                ],
            },
        )
        # It stays bound: each message has its own task, which logs the result after this returns.
        bind_trace_id(span.get_span_context().trace_id)
        try:
            return await self._notifier.notify(namespace, channel, notice)
        except BaseException as error:  # A timeout arrives as a cancellation.
            span.set_attribute("error.type", type(error).__name__)
            span.set_status(StatusCode.ERROR)
            raise
        finally:
            span.end()
