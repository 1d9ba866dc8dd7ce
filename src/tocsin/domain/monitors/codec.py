"""JSON encoding of monitor definitions. Decoding does not validate."""

import msgspec

from tocsin.domain.jobs.codec import struct_codec
from tocsin.domain.json_text import json_text
from tocsin.domain.monitors.model import Monitor, MonitorSpec

monitor_spec_to_json, monitor_spec_from_json = struct_codec(MonitorSpec)


def monitor_spec_text(monitor: Monitor) -> str:
    """Serialize a monitor's definition, with its source's entry, to the text that is stored."""
    spec = monitor.spec
    schedule = None if spec.schedule is None else spec.schedule.to_stored_json()
    entry = {} if monitor.entry is None else {"entry": msgspec.to_builtins(monitor.entry)}
    return json_text(monitor_spec_to_json(spec) | {"schedule": schedule} | entry)
