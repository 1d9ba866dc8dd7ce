"""The watcher's requests. Each is safe to repeat, on any node."""

from __future__ import annotations

import hashlib
import json
import os
import time
from collections.abc import Mapping, Sequence
from typing import Any

from tocsin.client.resending import Refusal, Verdict, strip_refused_fields
from tocsin.domain.sources.names import monitor_name, source_tag
from tocsin.standalone.connection import Connection, describe_error, parse_object
from tocsin.standalone.runner.installer import default_name
from tocsin.standalone.runner.server import Refused, Unavailable
from tocsin.standalone.watch.entries import Report
from tocsin.standalone.watch.identity import read_machine
from tocsin.standalone.watch.settings import Settings


class SourceClient:
    """One instance of the source."""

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
        machine = _hash([default_name(), read_machine()])
        self._envelope = {"kind": "host", "instance": os.urandom(8).hex(), "environment": machine}

    def put(self, **fields: object) -> dict[str, Any]:
        """Contact the source. Without fields, this only checks the key and the name.

        Raises ``Unavailable`` if a later attempt may succeed, and otherwise ``Refused``.
        """
        response = self._call("PUT", f"sources/{self._name}", {**self._envelope, **fields})
        if isinstance(response, Refusal):
            raise (Unavailable if response.verdict.keeps_report else Refused)(response.cause)
        return response

    def send_inventory(self, entries: Sequence[Mapping[str, Any]], error: str) -> None:
        """Send the entries' hash, and the entries if the server lacks them."""
        # Any cursor marks the source as a watcher. The real one belongs with the unfinished runs.
        body = {"digest": _hash(entries), "cursor": "-", "complete": True, "error": error or None}
        if self.put(**body)["entries_needed"]:
            self.put(**body, entries=entries)

    def send_report(self, report: Report) -> Refusal | None:
        """Send a report, which creates its monitor if the inventory has not done so yet."""
        body = {name: value for name, value in report._asdict().items() if value and name != "key"}
        if report.exit_status is not None:  # Status 0 ends a failure, even without a result.
            body["exit_status"] = report.exit_status
        body |= {"at": format_time(report.at), "monitor": {"tags": [source_tag(self._name)]}}
        path = self._reports_path(report.key)
        response = self._call("POST", path, body)
        if isinstance(response, Refusal) and (shorter := strip_refused_fields(body, response)):
            response = self._call("POST", path, shorter)
        return response if isinstance(response, Refusal) else None

    def name_run(self, run: tuple[str, str]) -> dict[str, Any] | Refusal:
        """Say that a run, given by its entry's key and its id, is still in progress."""
        key, run_id = run
        return self._call("POST", self._reports_path(key), {"status": "log", "run": run_id})

    def _reports_path(self, key: str) -> str:
        return f"monitors/{monitor_name(self._name, key)}/reports"

    def _call(self, method: str, path: str, body: Mapping[str, Any]) -> dict[str, Any] | Refusal:
        """Try the nodes in turn, until one responds as every other would."""
        content = json.dumps(body, ensure_ascii=False).encode(errors="replace")
        refusals: list[Refusal] = []
        for node in list(self._connections):
            headers = {**self._headers, "Tocsin-Sent-At": format_time(time.time())}
            try:
                status, response = node.post(f"/api/v1/{path}", headers, content, method=method)
            except (OSError, ValueError) as error:
                refusal = Refusal(f"cannot reach {node.address}: {describe_error(error)}")
            else:
                document = parse_object(response) or {}
                if status < 300 and document:
                    return document
                cause = f"{node.address} returned {status}: {document.get('detail', '')}"
                refusal = Refusal(cause.removesuffix(": "), status, document)
                if refusal.verdict not in {Verdict.HOLD_ALL, Verdict.HOLD_REPORT}:
                    return refusal
            refusals.append(refusal)
            self._connections.append(self._connections.pop(0))
        # A node that is down must not stop the reports that another node would accept.
        working = (refusal for refusal in refusals if refusal.verdict is Verdict.HOLD_REPORT)
        return next(working, Refusal("; ".join(refusal.cause for refusal in refusals)))


def format_time(at: float) -> str:
    """Format a Unix time for the API."""
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(at)) + f".{int(at % 1 * 1_000):03}Z"


def _hash(value: object) -> str:
    return hashlib.sha256(json.dumps(value).encode()).hexdigest()[:32]
