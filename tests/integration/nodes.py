"""Run jobs and commands on a real node."""

import base64
from typing import Any

from tests.support.processes.process import KEY, Tocsin, clean_environment, run_tocsin, wait_until

MASTER = base64.b64encode(b"m" * 32).decode()
ENV = {
    "TOCSIN_SECRET_KEY": MASTER,
    "TOCSIN_LOG_LEVEL": "debug",
    "TOCSIN_LEASE_TTL": "60s",
    "TOCSIN_HEARTBEAT_INTERVAL": "500ms",
}


def ended(tocsin: Tocsin, job: str) -> dict[str, Any]:
    """The execution of a job that fires once, when it has ended."""
    tocsin.post(f"/jobs/{job}/trigger", expect=202)

    def last() -> Any:
        found = tocsin.get(f"/jobs/{job}/executions")["items"]
        return found[0] if found and found[0]["finished_at"] else None

    execution: dict[str, Any] = wait_until(last, f"an execution of {job} has ended")
    return execution


def job(name: str, url: str, **fields: Any) -> dict[str, Any]:
    return {"name": name, "schedule": {"every": "30d"}, "target": {"url": url}, **fields}


def cli(tocsin: Tocsin, *words: str, stdin: str = "", code: int = 0) -> str:
    server = ("--server", f"http://127.0.0.1:{tocsin.port}")
    done = run_tocsin(*words, *server, env=clean_environment({"TOCSIN_KEY": KEY}), stdin=stdin)
    assert done.returncode == code, done.stdout
    return done.stdout
