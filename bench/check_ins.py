"""What a check-in of Sentry's SDKs costs, beside a ping with the same meaning."""

import gzip
import json
from urllib.parse import urlsplit
from uuid import uuid4

from bench.context import Bench
from bench.report import Figure, Figures
from bench.watch import get, send

MONITORS = 500
ROUNDS = 10
_CONFIG = {"schedule": {"type": "crontab", "value": "*/5 * * * *"}, "timezone": "Europe/Berlin"}


def check_ins(bench: Bench) -> list[Figure]:
    """Starts and results with run ids, for the same monitors, in alternating rounds."""
    figures = Figures(f"check-ins, {MONITORS} monitors")
    with bench.cluster() as cluster:
        body = {"name": "shop", "role": "editor", "actions": ["ping"]}
        key = cluster.first.post("/keys", body)["key"]
        send(
            cluster, [_check_in(key, task, uuid4().hex, "in_progress") for task in range(MONITORS)]
        )
        monitors = cluster.first.get("/monitors", limit=MONITORS)["items"]
        paths = [urlsplit(monitor["ping_url"]).path for monitor in monitors]
        for _ in range(bench.runs):
            cpu = {"ping": 0.0, "check-in": 0.0}
            for _ in range(ROUNDS):
                runs = [uuid4().hex for _ in range(2 * MONITORS)]
                pings, tasks = list(zip(paths, runs[MONITORS:], strict=True)), runs[:MONITORS]
                for kind, requests in (
                    ("ping", [get(f"{path}/start?rid={run}") for path, run in pings]),
                    ("ping", [get(f"{path}?rid={run}") for path, run in pings]),
                    ("check-in", [_check_in(key, *run, "in_progress") for run in enumerate(tasks)]),
                    ("check-in", [_check_in(key, *run, "ok") for run in enumerate(tasks)]),
                ):
                    before = cluster.cpu_seconds()
                    send(cluster, requests)
                    cpu[kind] += (cluster.cpu_seconds() - before) / (2 * ROUNDS * MONITORS) * 1e6
            figures.add(
                "CPU per check-in",
                "µs",
                cpu["check-in"],
                baseline_name="ping",
                baseline=cpu["ping"],
            )
    return figures.all()


def _check_in(key: str, task: int, run: str, status: str) -> bytes:
    rest = {"monitor_config": _CONFIG} if status == "in_progress" else {"duration": 0.5}
    payload = {"check_in_id": run, "monitor_slug": f"task-{task}", "status": status, **rest}
    body = gzip.compress(b'{}\n{"type":"check_in"}\n' + json.dumps(payload).encode())
    return (
        b"POST /api/1/envelope/ HTTP/1.1\r\nHost: localhost\r\nContent-Encoding: gzip\r\n"
        b"X-Sentry-Auth: Sentry sentry_key=%b, sentry_version=7\r\nContent-Length: %d\r\n\r\n%b"
    ) % (key.encode(), len(body), body)
