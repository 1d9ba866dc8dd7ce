"""When tracing is on, and what it samples."""

import sys
from contextvars import Context, copy_context

import pytest
from structlog.testing import CapturingLogger

from tocsin.cluster.bus import Bus
from tocsin.domain.calls.traces import ratio_sampler
from tocsin.domain.executions.model import execution_id
from tocsin.node import telemetry
from tocsin.node.settings import Settings
from tocsin.telemetry.metrics import Metrics
from tocsin.telemetry.tracing import logs
from tocsin.telemetry.tracing.config import read_config

ON = {"OTEL_EXPORTER_OTLP_TRACES_ENDPOINT": "http://collector.invalid"}


def test_tracing_is_off_unless_requested():
    assert read_config(ON).ratio == read_config({"OTEL_TRACES_EXPORTER": "otlp"}).ratio == 1
    assert read_config({"OTEL_SERVICE_NAME": "x", "OTEL_EXPORTER_OTLP_ENDPOINT": ""}) is None
    assert read_config(ON | {"OTEL_SDK_DISABLED": "TRUE"}) is None
    assert read_config(ON | {"OTEL_TRACES_EXPORTER": "none"}) is None


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("OTEL_TRACES_EXPORTER", "zipkin"),
        ("OTEL_EXPORTER_OTLP_PROTOCOL", "http/json"),
        ("OTEL_TRACES_SAMPLER", "xray"),
        *(("OTEL_TRACES_SAMPLER_ARG", value) for value in ("1%", "10", "nan")),
    ],
)
def test_an_invalid_variable_is_named(name, value):
    with pytest.raises(ValueError, match=f"{name} must be .* not '{value}'"):
        read_config(ON | {"OTEL_TRACES_SAMPLER": "traceidratio", name: value})


def test_a_missing_extra_is_logged_with_its_install_command(monkeypatch):
    monkeypatch.setenv("OTEL_TRACES_EXPORTER", "otlp")
    monkeypatch.setitem(sys.modules, "opentelemetry.sdk", None)
    monkeypatch.setattr(telemetry, "log", CapturingLogger())
    telemetry.Telemetry(Settings(), Bus(), Metrics(version="1", node="n"), version="1")
    [line] = telemetry.log.calls
    assert " 'opentelemetry-sdk>=" in line.kwargs["error"]


@pytest.mark.parametrize("step", [1_000, 60_000, 86_400_000])
def test_every_job_is_sampled_at_the_ratio(step):
    for job in ("a", "b"):
        ids = [execution_id(job, 1_800_000_000_000 + n * step) for n in range(10_000)]
        none, some, every = (sum(map(ratio_sampler(ratio), ids)) for ratio in (0, 0.01, 1))
        assert (none, every) == (0, 10_000)
        assert 65 < some < 135


def test_a_task_that_outlives_its_request_loses_the_trace_id(monkeypatch):
    monkeypatch.setattr(logs, "_enabled", True)
    request, during, after = Context(), {}, {}
    unbind = request.run(logs.bind_trace_id, 255)
    task = request.run(copy_context)
    task.run(logs.add_trace_ids, [("event", during)])
    unbind()
    task.run(logs.add_trace_ids, [("event", after)])
    assert (during, after) == ({"trace_id": "0" * 30 + "ff"}, {})
