"""No ``OTEL_*`` variable of the specification stops a node."""

import os
from contextlib import closing

import pytest

from tests.support.channels.service import Answer, answering
from tests.support.processes.process import Tocsin
from tocsin.node import telemetry

NUMBERS = ("0", "-1", "1.5", "2147483647")
LIMITS = (
    *("ATTRIBUTE_VALUE_LENGTH", "ATTRIBUTE_COUNT", "SPAN_ATTRIBUTE_VALUE_LENGTH"),
    *("SPAN_ATTRIBUTE_COUNT", "SPAN_EVENT_COUNT", "SPAN_LINK_COUNT", "EVENT_ATTRIBUTE_COUNT"),
    *("LINK_ATTRIBUTE_COUNT", "LOGRECORD_ATTRIBUTE_VALUE_LENGTH", "LOGRECORD_ATTRIBUTE_COUNT"),
)
BATCHING = ("SCHEDULE_DELAY", "EXPORT_TIMEOUT", "MAX_QUEUE_SIZE", "MAX_EXPORT_BATCH_SIZE")
SAMPLERS = ("always_on", "always_off", "traceidratio", "jaeger_remote")
OTLP = {
    "PROTOCOL": ("grpc", "http/protobuf", "http/json"),
    "INSECURE": ("true", "false"),
    "HEADERS": ("a=b,c=d%20e", "malformed"),
    "COMPRESSION": ("gzip", "none", "zstd"),
    "TIMEOUT": NUMBERS,
    **dict.fromkeys(("CERTIFICATE", "CLIENT_KEY", "CLIENT_CERTIFICATE"), ("/absent.pem",)),
}
VALUES = {
    "SDK_DISABLED": ("true", "false"),
    "ENTITIES": ("service{service.name=a}",),
    "RESOURCE_ATTRIBUTES": ("a=b,c=d%20e", "malformed"),
    "SERVICE_NAME": ("cron",),
    "LOG_LEVEL": ("debug",),
    "CONFIG_FILE": ("/absent.yaml",),
    "EXPERIMENTAL_CONFIG_FILE": ("/absent.yaml",),
    "PROPAGATORS": ("none", "TraceContext, baggage,b3,b3multi,jaeger,xray,ottrace"),
    "TRACES_SAMPLER": (*SAMPLERS, *(f"parentbased_{one}" for one in SAMPLERS), "xray"),
    "TRACES_SAMPLER_ARG": ("0.5", "pollingIntervalMs=5000,initialSamplingRate=0.25"),
    "TRACES_EXPORTER": ("otlp", "zipkin", "console", "logging", "none", "otlp/stdout"),
    "METRICS_EXPORTER": ("otlp", "console", "none", "prometheus"),
    "LOGS_EXPORTER": ("otlp", "none", "console"),
    "METRICS_EXEMPLAR_FILTER": ("always_on", "always_off", "trace_based"),
    "EXPORTER_ZIPKIN_TIMEOUT": NUMBERS,
    "EXPORTER_PROMETHEUS_PORT": ("0",),
    **{f"METRIC_EXPORT_{name}": NUMBERS for name in ("INTERVAL", "TIMEOUT")},
    **{f"{name}_LIMIT": NUMBERS for name in LIMITS},
    **{f"{kind}_{name}": NUMBERS for kind in ("BSP", "BLRP") for name in BATCHING},
    **{f"EXPORTER_OTLP_{kind}{name}": OTLP[name] for kind in ("", "TRACES_") for name in OTLP},
}


@pytest.fixture
def endpoint():
    with answering(lambda _: Answer(200)) as collector:
        yield {"OTEL_EXPORTER_OTLP_ENDPOINT": collector.url, "no_proxy": "*"}


@pytest.mark.slow
async def test_each_value_works_or_turns_tracing_off(monkeypatch, endpoint):
    for name, values in VALUES.items():
        for value in ("", "nonsense", *values):
            monkeypatch.setattr(os, "environ", endpoint | {f"OTEL_{name}": value})
            if tracing := telemetry._start_tracing("1", "n"):
                monkeypatch.setattr(tracing._processor, "on_end", lambda _: None)
                tracing.tracer.start_span("request", attributes={"a": "b"}).end()
                await tracing.close()


@pytest.mark.slow
@pytest.mark.usefixtures("cold_start")
@pytest.mark.parametrize("tracing", [True, pytest.param(False, marks=pytest.mark.exhaustive)])
def test_a_node_starts_with_propagators_that_are_not_installed(tmp_path, endpoint, tracing):
    """Without tracing, every variable is set, for the libraries that read them when imported."""
    names = ("PROPAGATORS", "METRICS_EXPORTER", "LOGS_EXPORTER") if tracing else VALUES
    env = endpoint | {f"OTEL_{name}": VALUES[name][-1] for name in names}
    with closing(Tocsin(tmp_path, env=env)) as node:
        assert node.start().get("/jobs")["items"] == []
        assert node.terminate() == 0
        assert "Traceback" not in node.log()
        assert len(list(node.events("tracing.enabled" if tracing else "tracing.disabled"))) == 1
        missing = [one["names"] for one in node.events("tracing.propagators_missing")]
        assert missing == ["b3,b3multi,jaeger,xray,ottrace"] * tracing
