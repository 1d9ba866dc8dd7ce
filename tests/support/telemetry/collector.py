"""A real OTLP collector (rotel), which forwards the spans that it accepts to the test."""

import gzip
import os
import socket
import subprocess
from contextlib import contextmanager
from types import SimpleNamespace

from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

from tests.support.delivery.listener import listening
from tests.support.processes.process import die_together, free_port, wait_until
from tests.support.suite.needs import ROTEL, require


class Collector:
    def __init__(self, sink):
        self._sink = sink
        self.ports = {"grpc": free_port(), "http/protobuf": free_port()}

    def env(self, service, protocol="http/protobuf"):
        return {
            "OTEL_SERVICE_NAME": service,
            "OTEL_EXPORTER_OTLP_PROTOCOL": protocol,
            "OTEL_EXPORTER_OTLP_ENDPOINT": f"http://127.0.0.1:{self.ports[protocol]}",
            "no_proxy": "127.0.0.1",
        }

    def raw(self):
        """All exports as one message: concatenating protobuf messages merges them."""
        return b"".join(gzip.decompress(request.body) for request in self._sink.seen)

    def spans(self, service, name):
        return [
            SimpleNamespace(
                trace=span.trace_id.hex(),
                id=span.span_id.hex(),
                parent=span.parent_span_id.hex(),
                start=span.start_time_unix_nano,
                end=span.end_time_unix_nano,
                failed=span.status.code == span.status.STATUS_CODE_ERROR,
                links=[(link.trace_id.hex(), link.span_id.hex()) for link in span.links],
                attributes=_attributes(group.resource) | _attributes(span),
            )
            for group in ExportTraceServiceRequest.FromString(self.raw()).resource_spans
            if _attributes(group.resource)["service.name"] == service
            for scope in group.scope_spans
            for span in scope.spans
            if span.name == name
        ]

    def wait_for(self, service, name, count):
        wait_until(lambda: len(self.spans(service, name)) >= count, f"{count} of {name}", poll=0.2)
        return sorted(self.spans(service, name), key=lambda span: span.start)


def _attributes(message):
    return {
        one.key: getattr(one.value, one.value.WhichOneof("value")) for one in message.attributes
    }


def _accepts(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextmanager
def collecting():
    require("rotel")
    with listening() as sink:
        collector = Collector(sink)
        command = [
            *die_together(),
            *(ROTEL.path(), "start"),
            f"--otlp-grpc-endpoint=127.0.0.1:{collector.ports['grpc']}",
            f"--otlp-http-endpoint=127.0.0.1:{collector.ports['http/protobuf']}",
            "--exporter=otlp",
            f"--otlp-exporter-endpoint={sink.url('')}",
            "--otlp-exporter-protocol=http",
            "--otlp-exporter-compression=gzip",
        ]
        environment = {"PATH": os.environ["PATH"], "LD_LIBRARY_PATH": str(ROTEL.libraries())}
        with subprocess.Popen(command, env=environment, stdout=subprocess.DEVNULL) as process:
            try:
                wait_until(lambda: all(map(_accepts, collector.ports.values())), "rotel listens")
                yield collector
            finally:
                process.kill()
