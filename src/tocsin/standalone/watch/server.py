"""The watcher's requests. Each is safe to repeat, on any node."""

from __future__ import annotations

import hashlib
import json
import os
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from tocsin.domain.sources.names import monitor_name, source_tag
from tocsin.standalone.connection import Connection, describe_error
from tocsin.standalone.runner.server import Refused, Unavailable, parse_object
from tocsin.standalone.watch.entries import Report
from tocsin.standalone.watch.settings import Settings

_FINAL_STATUSES = {400, 409, 413, 422}


class SourceClient:
    """One instance of the source. Its methods raise ``Unavailable`` or ``Refused``."""

    def __init__(self, settings: Settings) -> None:
        self._name = settings.name
        self._connections = list(map(Connection, settings.servers))
        self._headers = {
            **({"Authorization": f"Bearer {settings.key}"} if settings.key else {}),
            "Content-Type": "application/json",
            "User-Agent": "tocsin-watch",
            "Tocsin-Host": settings.name,
            **({"Tocsin-Namespace": settings.namespace} if settings.namespace else {}),
        }
        machine = _digest(Path("/etc/machine-id").read_text())
        self._envelope = {"kind": "host", "instance": os.urandom(8).hex(), "environment": machine}

    def put(self, **fields: object) -> dict[str, Any]:
        """Contact the source. Without fields, this only checks the key and the name."""
        return self._call("PUT", f"sources/{self._name}", {**self._envelope, **fields})

    def send_inventory(self, entries: Sequence[Mapping[str, Any]], error: str) -> None:
        """Send the entries' digest, and the entries if the server lacks them."""
        # Any cursor marks the source as a watcher. The real one belongs with the unfinished runs.
        body = {"digest": _digest(entries), "cursor": "-", "complete": True, "error": error or None}
        if self.put(**body)["entries_needed"]:
            self.put(**body, entries=entries)

    def send_report(self, report: Report) -> None:
        """Send a report, which creates its monitor if the inventory has not done so yet."""
        body = {name: value for name, value in report._asdict().items() if value and name != "key"}
        body |= {"at": format_time(report.at), "monitor": {"tags": [source_tag(self._name)]}}
        self._call("POST", f"monitors/{monitor_name(self._name, report.key)}/reports", body)

    def _call(self, method: str, path: str, body: Mapping[str, Any]) -> dict[str, Any]:
        content, reasons = json.dumps(body, ensure_ascii=False).encode(errors="replace"), []
        for node in list(self._connections):
            headers = {**self._headers, "Tocsin-Sent-At": format_time(time.time())}
            try:
                status, response = node.post(f"/api/v1/{path}", headers, content, method=method)
            except (OSError, ValueError) as error:
                reasons.append(f"cannot reach {node.address}: {describe_error(error)}")
            else:
                document = parse_object(response) or {}
                if status < 300 and document:
                    return document
                reasons.append(f"{node.address} returned {status}: {document.get('detail', '')}")
                if status in _FINAL_STATUSES and "code" in document:
                    raise Refused(reasons[-1])
            self._connections.append(self._connections.pop(0))
        raise Unavailable("; ".join(reasons))


def format_time(at: float) -> str:
    """Format a Unix time for the API."""
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(at)) + f".{int(at % 1 * 1_000):03}Z"


def _digest(value: object) -> str:
    return hashlib.sha256(json.dumps(value).encode()).hexdigest()[:32]
