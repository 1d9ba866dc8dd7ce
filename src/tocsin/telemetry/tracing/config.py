"""The ``OTEL_*`` variables that Tocsin interprets; the SDK reads the others."""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass

EXPORTER_MODULES = {
    "http/protobuf": "opentelemetry.exporter.otlp.proto.http.trace_exporter",
    "grpc": "opentelemetry.exporter.otlp.proto.grpc.trace_exporter",
}


@dataclass(frozen=True, kw_only=True, slots=True)
class TracingConfig:
    """How spans are sampled and exported."""

    protocol: str
    ratio: float
    parent_based: bool
    """Whether an API request follows its caller's sampling decision."""


def read_config(environment: Mapping[str, str]) -> TracingConfig | None:
    """Return the configuration, or ``None`` if tracing is off. Raises ``ValueError``."""

    def getenv(name: str) -> str:
        return environment.get(name, "").strip().lower()

    exporters = getenv("OTEL_TRACES_EXPORTER")
    endpoint = getenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT") or getenv("OTEL_EXPORTER_OTLP_ENDPOINT")
    if getenv("OTEL_SDK_DISABLED") == "true" or exporters == "none" or not (exporters or endpoint):
        return None
    if exporters and "otlp" not in map(str.strip, exporters.split(",")):
        raise ValueError(f"OTEL_TRACES_EXPORTER must be otlp or none, not {exporters!r}")
    variable = "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL"
    if not getenv(variable):
        variable = "OTEL_EXPORTER_OTLP_PROTOCOL"
    protocol = getenv(variable) or "http/protobuf"
    if protocol not in EXPORTER_MODULES:
        raise ValueError(f"{variable} must be http/protobuf or grpc, not {protocol!r}")
    sampler = getenv("OTEL_TRACES_SAMPLER") or "parentbased_always_on"
    return TracingConfig(
        protocol=protocol,
        ratio=_sampling_ratio(sampler, getenv("OTEL_TRACES_SAMPLER_ARG") or "1"),
        parent_based=sampler.startswith("parentbased_"),
    )


def _sampling_ratio(sampler: str, argument: str) -> float:
    match sampler.removeprefix("parentbased_"):
        case "always_on":
            return 1
        case "always_off":
            return 0
        case "traceidratio":
            with suppress(ValueError):
                if 0 <= (ratio := float(argument)) <= 1:
                    return ratio
            raise ValueError(f"OTEL_TRACES_SAMPLER_ARG must be from 0 to 1, not {argument!r}")
    raise ValueError(
        "OTEL_TRACES_SAMPLER must be always_on, always_off or traceidratio, optionally with the "
        f"prefix parentbased_, not {sampler!r}"
    )
