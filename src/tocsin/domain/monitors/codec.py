"""JSON encoding of monitor definitions. Decoding does not validate."""

from tocsin.domain.jobs.codec import json_text, struct_codec
from tocsin.domain.monitors.model import MonitorSpec

monitor_spec_to_json, monitor_spec_from_json = struct_codec(MonitorSpec)


def monitor_spec_text(spec: MonitorSpec) -> str:
    """Serialize a monitor definition to the JSON text that is stored."""
    schedule = None if spec.schedule is None else spec.schedule.to_stored_json()
    return json_text(monitor_spec_to_json(spec) | {"schedule": schedule})
