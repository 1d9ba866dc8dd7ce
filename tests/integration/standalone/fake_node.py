"""The runner API as a small model, whose responses a test can withhold or falsify."""

import contextlib
import json
import threading
import time
import uuid
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

from tests.support.processes.process import wait_until

UNAVAILABLE = (503, {"code": "unavailable", "detail": "try again"})
GONE = (409, {"code": "run_unavailable", "detail": "not yours"})


@dataclass
class Run:
    assignment: dict
    claim: str | None = None
    cancel: bool = False
    due: bool = True
    """Until then it is only announced, and a take waits."""
    announced: bool = False
    result: dict | None = None
    chunks: dict = field(default_factory=dict)

    @property
    def output(self):
        text, end = b"", 0
        for offset, data in sorted(self.chunks.copy().items()):
            text += (b"[gap]" if offset > end else b"") + data[max(0, end - offset) :]
            end = max(end, offset + len(data))
        return text.decode()

    def wait(self):
        return wait_until(lambda: self.result, "the result arrives")

    def wait_for_output(self, text):
        wait_until(lambda: text in self.output, f"the output has {text}")


class FakeNode:
    def __init__(self, tls=None):
        self.runs, self.polls, self.actions = {}, [], []
        self.key = "key"
        self.before = {}
        """By action, a response that replaces the request's effect."""
        self.after = {}
        """By action, a response that hides the request's effect."""
        self.unconfirmed = []
        """The runs about which each poll's response asks."""
        self.withdraw = threading.Event()
        """Refuses the takes that wait."""
        self._changed = threading.Event()
        node = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def handle(self):
                with contextlib.suppress(OSError):
                    super().handle()

            def do_POST(self):
                body = self.rfile.read(length := int(self.headers["Content-Length"]))
                if len(body) < length:
                    return
                status, document = node._respond(self.path, self.headers["Authorization"], body)
                content = json.dumps(document).encode()
                head = f"HTTP/1.1 {status} X\r\nContent-Length: {len(content)}\r\n\r\n"
                self.wfile.write(head.encode() + content)

        self._server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.port = self._server.server_port
        self.url = f"http://127.0.0.1:{self.port}"
        if tls:
            self._server.socket = tls.wrap_socket(self._server.socket, server_side=True)
        threading.Thread(target=self._server.serve_forever, args=(0.02,), daemon=True).start()

    def close(self):
        self.withdraw.set()
        self._server.shutdown()
        self._server.server_close()

    def offer(self, command, *, due=True, **fields):
        # Unique, as a real id is: a runner looks for a run's orphans among all processes.
        name = uuid.uuid4().hex
        known = {"id": name, "execution_id": f"run-{len(self.runs)}", "attempt": 1}
        known |= {"job_id": "j", "job_name": "job"}
        self.runs[name] = Run({**known, "command": command, "heartbeat_ms": 100, **fields}, due=due)
        self._changed.set()
        return self.runs[name]

    def wait_for(self, action, count=1):
        """Wait for so many more requests of a kind."""
        wanted = self.actions.count(action) + count
        wait_until(lambda: self.actions.count(action) >= wanted, f"a {action} request")

    def _respond(self, target, authorization, body):
        url = urlsplit(target)
        *_, name, action = url.path.split("/")
        self.actions.append(action)
        if authorization != f"Bearer {self.key}":
            return 401, {"code": "unauthorized", "detail": "the key is not valid"}
        if refusal := self.before.get(action) or self.before.get("*"):
            return refusal
        query = {key: values[0] for key, values in parse_qs(url.query).items()}
        fields = query or json.loads(body)
        if action == "poll":
            return self._poll(fields)
        run = self.runs[name]
        if action == "take":
            while not run.due:
                if not fields["wait"] or self.withdraw.wait(0.01):
                    return GONE
            run.claim = run.claim or fields["claim"]
        if run.claim != fields["claim"]:
            return GONE
        if action == "output":
            run.chunks[int(fields["offset"])] = body
        if action == "result":
            run.result = run.result or fields
        document = run.assignment if action == "take" else {"cancel": run.cancel}
        return self.after.get(action) or (200, document)

    def _poll(self, request):
        self.polls.append(request)
        received_at = time.time_ns() // 1_000_000
        self._changed.wait(min(request["wait"], 0.2))
        self._changed.clear()
        runs = self.runs.copy()
        offers = [name for name, run in runs.items() if run.due and run.claim is None]
        upcoming = [name for name, run in runs.items() if not (run.due or run.announced)]
        upcoming = upcoming[: request["max_upcoming"]]
        for name in upcoming:
            runs[name].announced = True
        return 200, {
            "name": "host",
            "offers": offers[: request["capacity"]],
            "upcoming": upcoming,
            "unconfirmed": [{"id": name, "claim": runs[name].claim} for name in self.unconfirmed],
            "received_at_ms": received_at,
            "answered_at_ms": time.time_ns() // 1_000_000,
        }
