"""Helpers for the tests of an application that uses Tocsin, with any test framework.

::

    with temporary_server() as client:
        client.jobs.put("report", on_demand=True, url="http://127.0.0.1:8000/report")
        response = web.post("/report", content=b"{}", headers=sign(b"{}"))

The server is a real ``tocsin serve``, so its clock cannot be advanced.
"""

import os
import re
import secrets
import subprocess
import sys
import time
import uuid
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from tempfile import TemporaryDirectory

import httpx

from tocsin.client import Client, TocsinError
from tocsin.client.receive import KEY_VARIABLE, compute_signature, decode_signing_keys
from tocsin.client.tls import create_context

__all__ = ["sign", "temporary_server"]

_START_TIMEOUT = 90.0
_ADDRESS = re.compile(r"http://127\.0\.0\.1:\d+")
_SETTINGS = {
    "backup_dir": "off",
    "rate_limit": "off",
    # A job with a production URL must not reach production from a test.
    "egress_allow": "127.0.0.0/8,::1",
    "egress_deny": "*",
    # A test must not wait five minutes for a failure.
    "default_retry_initial": "1s",
    "log_format": "json",
    "port": 0,
}


@contextmanager
def temporary_server(**settings: str | float) -> Iterator[Client]:
    """Run a server with an empty database during the block, and yield an admin's client.

    Meanwhile, ``Client()``, ``verify``, ``sign`` and the ``tocsin`` command find the server and its
    keys in the environment. It has no rate limit, calls only this machine, and retries for only
    three seconds. ``settings``, such as ``default_timeout="5s"``, replace the ``TOCSIN_``
    variables, which it does not inherit.
    Raises ``TocsinError`` with the server's log if it does not start.
    """
    key = secrets.token_urlsafe(32)
    with ExitStack() as stack:
        folder = Path(stack.enter_context(TemporaryDirectory(prefix="tocsin-")))
        own = {"database": f"sqlite:///{folder}/tocsin.db", "bootstrap_key": key}
        log = folder / "server.log"
        process = stack.enter_context(_start(_SETTINGS | settings | own, log))
        stack.callback(process.kill)  # Its data is discarded, so no call is worth waiting for.
        http = stack.enter_context(
            httpx.Client(verify=create_context(), trust_env=False, timeout=60)
        )
        url = _wait_until_ready(process, log, http)
        variables = {"TOCSIN_SERVER": url, "TOCSIN_KEY": key, "TOCSIN_NAMESPACE": "default"}
        stack.enter_context(_set_variables(variables))
        client = Client(http=http)
        signing_key = client.request("POST", "/signing:reveal")["secret"]
        stack.enter_context(_set_variables({KEY_VARIABLE: signing_key}))
        yield client


def sign(
    body: bytes | str,
    key: str | None = None,
    *,
    job: str = "test",
    fire_time: datetime | None = None,
    execution_id: str | None = None,
    period_key: str | None = None,
    attempt: int = 1,
) -> dict[str, str]:
    """Return the headers with which Tocsin would send ``body``, so that ``verify`` accepts it.

    The default ``key`` is the one that ``verify`` uses. Each result stands for a new run, unless
    you repeat an ``execution_id``, as a retry does, or a ``period_key``, as a repair does.
    """
    execution_id = execution_id or str(uuid.uuid4())
    sent = str(int(time.time()))
    content = body.encode() if isinstance(body, str) else body
    signing_key = decode_signing_keys([key] if key else [])[0]
    instant = (fire_time or datetime.now(UTC)).astimezone(UTC)
    fired = instant.isoformat(timespec="milliseconds").removesuffix("+00:00")
    fired = fired.removesuffix(".000") + "Z"  # The server omits zero milliseconds.
    return {
        "webhook-id": execution_id,
        "webhook-timestamp": sent,
        "webhook-signature": compute_signature(signing_key, execution_id, sent, content),
        "Idempotency-Key": execution_id,
        "Tocsin-Job-Name": job,
        "Tocsin-Fire-Time": fired,
        "Tocsin-Period": fired,
        "Tocsin-Period-Key": period_key or execution_id,
        "Tocsin-Attempt": str(attempt),
    }


def _start(settings: Mapping[str, object], log: Path) -> subprocess.Popen[bytes]:
    inherited = {
        name: value
        for name, value in os.environ.items()
        if not name.startswith(("TOCSIN_", "OTEL_"))
    }
    with log.open("wb") as output:
        return subprocess.Popen(
            [sys.executable, "-m", "tocsin", "serve"],
            env=inherited | {f"TOCSIN_{name.upper()}": str(settings[name]) for name in settings},
            cwd=log.parent,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
        )


def _wait_until_ready(process: subprocess.Popen[bytes], log: Path, http: httpx.Client) -> str:
    """Return the server's URL. Only its log tells which free port it has taken."""
    deadline = time.monotonic() + _START_TIMEOUT
    while process.poll() is None and time.monotonic() < deadline:
        if address := _ADDRESS.search(log.read_text("utf-8", "replace")):
            with suppress(httpx.TransportError):
                if http.get(f"{address[0]}/readyz").is_success:
                    return address[0]
        time.sleep(0.05)
    raise TocsinError(f"the temporary server did not start:\n{log.read_text('utf-8', 'replace')}")


@contextmanager
def _set_variables(values: Mapping[str, str]) -> Iterator[None]:
    before = {name: os.environ[name] for name in values if name in os.environ}
    os.environ.update(values)
    try:
        yield
    finally:
        for name in values:
            os.environ.pop(name, None)
        os.environ.update(before)
