"""A node's tracer and OTLP exporter."""

import asyncio
import os
import threading
from collections.abc import Sequence
from importlib import import_module

from opentelemetry.sdk.resources import OTELResourceDetector, Resource
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor
from opentelemetry.sdk.trace.sampling import ParentBased, TraceIdRatioBased
from opentelemetry.sdk.util.instrumentation import InstrumentationScope
from opentelemetry.trace import get_current_span

from tocsin.domain.calls.traces import ratio_sampler
from tocsin.domain.executions.model import Execution
from tocsin.telemetry.tracing.config import EXPORTER_MODULES, TracingConfig
from tocsin.telemetry.tracing.executions import execution_spans, span_context

QUEUE_SIZE = 20_000
"""The default of ``OTEL_BSP_MAX_QUEUE_SIZE``. One batch of results would fill the SDK's 2,048."""

FLUSH_TIMEOUT = 3.0
"""Seconds that shutdown waits for the collector."""


class Tracing:
    """A node's tracer, which exports spans on a background thread.

    It does not set the global tracer provider, which a program that embeds Tocsin may own.
    """

    def __init__(self, config: TracingConfig, *, version: str, node: str) -> None:
        defaults = {
            "service.name": "tocsin",
            "service.version": version,
            "service.instance.id": node,
        }
        self._resource = Resource.create(defaults).merge(OTELResourceDetector().detect())
        self._scope = InstrumentationScope("tocsin", version)
        sampler = TraceIdRatioBased(config.ratio)
        provider = TracerProvider(
            sampler=ParentBased(sampler) if config.parent_based else sampler,
            resource=self._resource,
            shutdown_on_exit=False,
        )
        self._processor = BatchSpanProcessor(
            import_module(EXPORTER_MODULES[config.protocol]).OTLPSpanExporter(),
            max_queue_size=None if os.environ.get("OTEL_BSP_MAX_QUEUE_SIZE") else QUEUE_SIZE,
        )
        provider.add_span_processor(self._processor)
        self.tracer = provider.get_tracer("tocsin", version)
        self.is_sampled = ratio_sampler(config.ratio)

    def record_executions(self, executions: Sequence[Execution]) -> None:
        """Export spans for finished executions, and link them from the current request's span."""
        is_sampled = self.is_sampled
        for execution in executions:
            if not is_sampled(execution.id):
                continue
            if (request := get_current_span()).is_recording():
                request.add_link(span_context(execution.id))
            if execution.state.final:
                for span in execution_spans(execution, self._resource, self._scope):
                    self._processor.on_end(span)

    async def close(self) -> None:
        """Export the queued spans, waiting for at most ``FLUSH_TIMEOUT``."""
        # The SDK's shutdown takes no timeout, and blocks for 30 s if the collector hangs.
        flush = threading.Thread(target=self._processor.shutdown, name="trace-flush", daemon=True)
        flush.start()
        await asyncio.to_thread(flush.join, FLUSH_TIMEOUT)
