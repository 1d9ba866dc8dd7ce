"""A small installation on its first bad morning, and the pages that a newcomer opens there."""

import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

from playwright.sync_api import expect

from tests.e2e.conftest import Visit, running
from tests.e2e.stage import create_in_the_past
from tests.support.channels.service import Answer, Asked, answering
from tests.support.processes.process import Tocsin, wait_until
from tocsin.domain.instant import DAY

LAST_NIGHT = datetime.now(UTC) - timedelta(hours=6)
CHAIN = ("extract", "transform", "load", "dashboard")
"""Each runs after the one before it. `transform` has failed."""
RESPONSE = "column customer_id is null"
MONITOR_ERROR = "No space left on device"


@dataclass(frozen=True)
class Morning:
    """The server, and the path of the chain's incident."""

    node: Tocsin
    incident: str
    broken: set[str]
    """The paths at which the jobs' target fails."""


@contextmanager
def bad_morning(home: Path, empty_database: Path) -> Iterator[Morning]:
    """A nightly chain and a monitored backup have failed. The job `ping-shop` is healthy."""
    broken = {"/transform"}

    def respond(request: Asked) -> Answer:
        return Answer(400, RESPONSE) if request.path in broken else Answer(200, "ok")

    node = Tocsin(home)
    shutil.copyfile(empty_database, node.database)
    with answering(respond) as service:
        nightly = {"cron": f"0 {LAST_NIGHT.hour} * * *", "timezone": "UTC"}
        starts = [{"schedule": nightly}, *({"after": [parent]} for parent in CHAIN[:-1])]
        chain = [
            {"name": name, "target": {"url": f"{service.url}/{name}"}, "track": "every", **start}
            for name, start in zip(CHAIN, starts, strict=True)
        ]
        create_in_the_past(node.database, DAY, chain)
        with running(node):
            hook = {"name": "ops", "kind": "webhook", "settings": {"url": service.url}}
            node.post("/channels", hook)
            plain = {"schedule": {"every": "1d"}, "target": {"url": service.url}}
            node.post("/jobs", {"name": "ping-shop", **plain})
            for _ in range(2):
                run_to_its_end(node, "ping-shop")
            node.post("/monitors", {"name": "backup", "schedule": {"cron": "0 0 29 2 *"}})
            failure = {"status": "failed", "exit_status": 1, "message": MONITOR_ERROR}
            for report in ({"status": "succeeded"}, failure):
                node.post("/monitors/backup/reports", report, expect=202)
            (incident,) = wait_until(
                lambda: node.get("/incidents", subject=CHAIN[-1])["items"], "the last job waits"
            )
            yield Morning(node, f"/incidents/{incident['number']}", broken)


def run_to_its_end(node: Tocsin, job: str) -> str:
    """Trigger a job, and return the path of its run once that has ended."""
    path = f"/executions/{node.post(f'/jobs/{job}/trigger', expect=202)['id']}"
    wait_until(lambda: node.get(path)["finished_at"], "it has run")
    return path


def walk(look: Visit, morning: Morning) -> Iterator[str]:
    """Go from the first page to a finished repair. Stops at each page, and yields its name."""
    page, node = look.page, morning.node
    runs = {job: node.get("/executions", job=job)["items"][0]["id"] for job in CHAIN[:3]}
    stops = {
        "/": "Needs attention",
        "/jobs": "dashboard",
        "/jobs/ping-shop": "Succeeded",
        "/jobs/ping-shop?tab=history": "Succeeded",
        "/jobs/transform": RESPONSE,
        "/jobs/load": "Needed by",
        "/executions": "ping-shop",
        f"/executions/{runs['extract']}": "Sent request",
        f"/executions/{runs['transform']}": RESPONSE,
        f"/executions/{runs['load']}": "no success yet",
        "/monitors/new": "Grace period",
        "/monitors": MONITOR_ERROR,
        "/monitors/backup": "Health history",
        "/channels": "ops",
        "/channels/new": "Webhook",
        "/channels/new?kind=slack": "Create and send test",
        "/channels/ops": "Opened",
        "/incidents": "transform",
        morning.incident: RESPONSE,
    }
    for path, text in stops.items():
        main = look.navigate(path).get_by_role("main")
        expect(main.get_by_text(text).or_(main.get_by_label(text)).first).to_be_visible()
        look.settle()
        yield path
    morning.broken.clear()
    page.get_by_role("button", name="Repair").click()
    start = page.get_by_role("dialog").get_by_role("button", name=re.compile(r"Repair \d"))
    expect(start).to_be_enabled()
    yield "Repair"
    start.click()
    expect(page.get_by_text("The repair has succeeded.")).to_be_visible()
    yield "the finished repair"
    page.get_by_role("button", name="Done").click()
    expect(page.locator("h1")).to_contain_text("Closed")
    yield "the closed incident"
