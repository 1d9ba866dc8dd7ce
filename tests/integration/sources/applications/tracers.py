"""A vendor's instrumentation of Celery. It sends only to the test's receiver."""

import os

RECEIVER = os.environ["RECEIVER"]

if os.environ["TRACER"] == "sentry":
    import sentry_sdk

    sentry_sdk.init(RECEIVER.replace("//", "//key@") + "/1", spotlight=False)
elif os.environ["TRACER"] == "datadog":
    off = "INSTRUMENTATION_TELEMETRY REMOTE_CONFIGURATION CRASHTRACKING RUNTIME_METRICS"
    os.environ.update({f"DD_{name}_ENABLED": "false" for name in off.split()})
    os.environ.update(
        DD_TRACE_AGENT_URL=RECEIVER,
        DD_DOGSTATSD_URL=os.environ["STATSD"],
        DD_CELERY_DISTRIBUTED_TRACING="true",
    )
    import ddtrace

    ddtrace.patch(celery=True)
elif os.environ["TRACER"] == "opentelemetry":
    from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
    from opentelemetry.instrumentation.celery import CeleryInstrumentor
    from opentelemetry.sdk.resources import Resource
    from opentelemetry.sdk.trace import TracerProvider
    from opentelemetry.sdk.trace.export import BatchSpanProcessor

    provider = TracerProvider(resource=Resource.create())
    provider.add_span_processor(BatchSpanProcessor(OTLPSpanExporter(f"{RECEIVER}/v1/traces")))
    CeleryInstrumentor().instrument(tracer_provider=provider)
