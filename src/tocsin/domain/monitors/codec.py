"""JSON encoding of monitor definitions. Decoding does not validate."""

from tocsin.domain.codec import struct_codec
from tocsin.domain.monitors.model import MonitorSpec

monitor_spec_to_json, monitor_spec_from_json = struct_codec(MonitorSpec)
