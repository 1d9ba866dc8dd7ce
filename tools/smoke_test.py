"""Check that a running Tocsin serves its web UI and fires a scheduled job.

    TOCSIN_KEY=… python tools/smoke_test.py URL TARGET

URL is the server's address. TARGET is the URL that the job calls; the server's egress rules must
allow it. Only the standard library is needed.
"""

import argparse
import json
import os
import sys
import time
import urllib.error
import urllib.request
import uuid
from typing import Any


def request(url: str, method: str = "GET", body: dict[str, Any] | None = None) -> bytes:
    """Send a request with the key in ``TOCSIN_KEY``, and return the response's body."""
    headers = {
        "Authorization": f"Bearer {os.environ['TOCSIN_KEY']}",
        "Content-Type": "application/json",
    }
    data = None if body is None else json.dumps(body).encode()
    prepared = urllib.request.Request(url, data, headers, method=method)  # noqa: S310
    with urllib.request.urlopen(prepared, timeout=10) as response:  # noqa: S310
        return bytes(response.read())


def wait_until_ready(url: str, timeout: float) -> None:
    """Poll ``/readyz``; raise the last error after ``timeout`` seconds."""
    deadline = time.monotonic() + timeout
    while True:
        try:
            request(f"{url}/readyz")
        except OSError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.5)
        else:
            return


def fire_job(url: str, target: str, timeout: float) -> None:
    """Create a job, wait until one of its executions succeeds, and delete the job."""
    job = f"{url}/api/v1/jobs/smoke-test-{uuid.uuid4().hex[:8]}"
    definition = {"schedule": {"every": "2s"}, "target": {"url": target, "method": "GET"}}
    request(job, "PUT", definition)
    try:
        deadline = time.monotonic() + timeout
        while not (succeeded := json.loads(request(f"{job}/executions?state=succeeded"))["items"]):
            if time.monotonic() > deadline:
                latest = request(f"{job}/executions?limit=3").decode()
                sys.exit(f"No execution succeeded in {timeout:g} s. The latest: {latest}")
            time.sleep(0.5)
        print(f"The job fired at {succeeded[0]['fire_time']} and called {target}")
    finally:
        request(job, "DELETE")


def main() -> None:
    """Run the checks; exit with a message if one fails."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("url", help="the server's address")
    parser.add_argument("target", help="the URL that the job calls")
    parser.add_argument("--timeout", type=float, default=60, help="seconds for each wait")
    arguments = parser.parse_args()
    if "TOCSIN_KEY" not in os.environ:
        parser.error("set TOCSIN_KEY to a key that may create jobs")
    url = arguments.url.removesuffix("/")
    try:
        wait_until_ready(url, arguments.timeout)
        if b'<script type="module"' not in request(f"{url}/"):
            sys.exit(f"{url}/ does not serve the web UI")
        fire_job(url, arguments.target, arguments.timeout)
    except urllib.error.HTTPError as error:
        sys.exit(f"{error.url} returned {error.code}: {error.read().decode(errors='replace')}")
    except OSError as error:
        sys.exit(f"{url} is unreachable: {error}")


if __name__ == "__main__":
    main()
