"""A manual retry processes the period that failed."""

import json
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

from tests.support.processes.process import wait_until


def test_retries_and_their_retries_carry_the_original_fire_time(admin):
    received = []

    class Failing(BaseHTTPRequestHandler):
        def do_POST(self):
            body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            times = map(datetime.fromisoformat, [self.headers["Tocsin-Fire-Time"], body[0]])
            received.append((*times, *map(int, body[1:])))
            self.send_error(400)

    at = datetime.now(UTC).replace(microsecond=0) - timedelta(hours=5)
    with HTTPServer(("127.0.0.1", 0), Failing) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        admin.jobs.create(
            "report",
            at=at,
            misfire={"grace": "6h"},
            url=f"http://127.0.0.1:{server.server_port}/",
            body=["{{ fire_time }}", "{{ fire_time_s }}", "{{ fire_time_ms }}"],
        )
        [execution] = wait_until(lambda: [*admin.executions.list(state="failed")], "the failure")
        assert admin.request("POST", "/executions:retry", {"since": at.isoformat()})["started"] == 1
        execution = admin.executions.wait(next(admin.executions.list()).id)
        for _ in range(3):
            execution = admin.executions.wait(admin.executions.retry(execution.id).id)
        wait_until(lambda: len(received) == 5, "all retries")
        server.shutdown()
    assert set(received) == {(at, at, at.timestamp(), at.timestamp() * 1_000)}
