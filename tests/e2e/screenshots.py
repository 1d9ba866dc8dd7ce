"""Pictures of every page, for the documentation: ``make screenshots``.

Run as a program: ``python -m tests.e2e.screenshots FOLDER [NAME ...]``; without names those of
the documentation, with ``all`` every one.
"""

import asyncio
import sys
import tempfile
from contextlib import closing
from pathlib import Path
from typing import Any

from playwright.sync_api import Page, expect

from tests.api.reliability.history import write_history
from tests.e2e.browser import chromium
from tests.e2e.png import smaller
from tests.e2e.stage import make_past
from tests.support.processes.process import KEY, Receiver, Tocsin, now_ms, rfc3339, wait_until
from tocsin.domain.instant import DAY, HOUR

DOCUMENTED = {
    "overview",
    "overview-dark",
    "start",
    "timeline",
    "jobs",
    "job",
    "editor",
    "execution",
    "executions",
    "monitors",
    "monitor",
    "incident",
    "channel",
    "rules",
    "silences",
    "cluster",
    "keys",
    "secrets",
    "audit",
    "sign-in",
    "phone-overview",
    "phone-incident",
    "namespaces",
    "reliability",
}

WIDE = {"width": 1280, "height": 800}
TALL = {"width": 1280, "height": 1217}
PHONE = {"width": 390, "height": 844}

BROKEN = "push-price-updates"
"""The job of the stage that fails."""


def main(folder: Path, only: set[str]) -> None:
    """Take the pictures that are asked for."""
    folder.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as place:
        home = Path(place)
        receiver = Receiver(home)
        node = _node(home, "eu-west-1a")
        second = _node(home, "eu-west-1b")
        try:
            asyncio.run(
                make_past(node.database, base_url=f"http://127.0.0.1:{receiver.port}", now=now_ms())
            )
            node.start()
            second.start()
            wait_until(
                lambda: len(node.get("/executions", state="succeeded", limit=5)["items"]) >= 5,
                "something has run",
            )
            _furnish(node, receiver)
            _take(node, folder, only)
        finally:
            second.close()
            node.close()
            receiver.close()
        if only & {"reliability", "all"}:
            _take_reliability(home / "reports", folder)


def _take_reliability(home: Path, folder: Path) -> None:
    """The report has a database of its own, because most jobs of the stage are a few days old."""
    home.mkdir()
    node = _node(home, "eu-west-1a")
    asyncio.run(write_history(node.database_url(), now_ms()))
    with closing(node.start()), chromium() as browser:
        base = f"http://127.0.0.1:{node.port}"
        context = browser.new_context(viewport=TALL, timezone_id="Europe/Berlin", locale="en-GB")
        context.request.post(f"{base}/api/v1/session", data={"key": KEY})
        _shoot(context.new_page(), f"{base}/reliability", folder, "reliability", {"all"})


def _node(home: Path, name: str) -> Tocsin:
    """One of the nodes on the database of the stage."""
    env = {"TOCSIN_EGRESS_ALLOW": "127.0.0.0/8", "TOCSIN_NODE_NAME": name}
    return Tocsin(home, env=env, name=name)


def _furnish(node: Tocsin, receiver: Receiver) -> None:
    """Keys, secrets and what the audit log tells of them; all made up, and gone with the server."""
    _set_up_alerts(node, receiver)
    _add_namespace(node, receiver)
    _add_healthy_work(node, receiver)
    keys: tuple[dict[str, Any], ...] = (
        {"name": "deploy-pipeline", "role": "editor"},
        {"name": "grafana", "role": "viewer", "expires_at": rfc3339(now_ms() + 90 * DAY)},
        {"name": "on-call", "role": "operator"},
        {"name": "shop-team", "role": "operator", "tags": ["shop"]},
        {"name": "old-laptop", "role": "editor"},
    )
    made = {key["name"]: node.post("/keys", key) for key in keys}
    node.client.delete(f"/api/v1/keys/{made['old-laptop']['id']}").raise_for_status()
    for name in ("CRM_TOKEN", "HOOK_PASSWORD", "WAREHOUSE_API_KEY"):
        node.client.put(
            f"/api/v1/secrets/{name}", json={"value": f"made-up-{name.lower()}"}
        ).raise_for_status()
    for job, header in (
        ("sync-crm-contacts", "{{ secret.CRM_TOKEN }}"),
        ("export-to-warehouse", "{{ secret.WAREHOUSE_API_KEY }}"),
    ):
        node.client.patch(
            f"/api/v1/jobs/{job}", json={"target": {"headers": {"X-Api-Key": header}}}
        ).raise_for_status()
    for act in ("pause", "resume"):
        node.client.post(
            f"/api/v1/jobs/backup-databases/{act}",
            headers={"Authorization": f"Bearer {made['on-call']['key']}"},
        ).raise_for_status()


def _add_healthy_work(node: Tocsin, receiver: Receiver) -> None:
    """Most of a real installation works."""
    for entry in node.get("/undone")["items"]:
        mark = {"status": "done", "periods": [entry["period"]["id"]], "note": "Ran by hand"}
        node.post(f"/jobs/{entry['job_name']}/marks", mark, expect=200)
    node.post("/monitors/postgres-backup/reports", {"status": "succeeded"}, expect=202)
    for region in ("austria", "belgium", "denmark", "france", "italy", "norway", "poland", "spain"):
        for hour, work in enumerate(("update-tax-rates", "update-shipping", "warm-caches"), 1):
            job = {"schedule": {"cron": f"20 {hour} * * *"}, "target": {"url": receiver.url()}}
            node.post("/jobs", {"name": f"{work}-{region}", "tags": ["regions"], **job})
            node.post(f"/jobs/{work}-{region}/trigger", expect=202)
    for host in range(1, 25):
        for work in ("logrotate", "restic"):
            name = f"web-{host:02}.{work}"
            node.post("/monitors", {"name": name, "schedule": {"every": "1d"}, "tags": ["web"]})
            node.post(f"/monitors/{name}/reports", {"status": "succeeded"}, expect=202)


def _add_namespace(node: Tocsin, receiver: Receiver) -> None:
    """A second team, with nothing down."""
    job = {"schedule": {"every": "5s"}, "target": {"url": receiver.url()}}
    for path, body in (("jobs/settle-payouts", job), ("monitors/ledger-backup", {})):
        node.client.put(f"/api/v1/{path}?namespace=payments", json=body).raise_for_status()


def _set_up_alerts(node: Tocsin, receiver: Receiver) -> None:
    """Channels, rules and silences as a team has them."""
    hook = {"url": receiver.url(), "headers": {"Authorization": "Bearer made-up"}}
    nights = {"cron": "0 22 * * *", "timezone": "Europe/Berlin"}
    settings: dict[str, dict[str, Any]] = {
        "channels/on-call": {"kind": "webhook", "settings": hook},
        "channels/finance": {"kind": "webhook", "settings": {"url": receiver.url()}},
        "rules/billing": {
            "when": {"tags": ["billing"]}, "severity": "critical", "channels": ["finance"],
            "remind": "1h", "escalate": {"after": "15m", "channels": ["on-call"]},
        },
        "rules/flaky": {"when": {"tags": ["sync"]}, "failures": 3, "position": 1},
        "rules/slow": {
            "when": {"kinds": ["job"], "tags": ["data"]}, "longest_run": "10m", "late": "1m",
            "severity": "warning", "position": 2,
        },
        "silences/nights": {
            "when": {"tags": ["reports", "metrics"]}, "recurring": nights, "duration": "8h",
            "passes": "critical", "reason": "Quiet hours",
        },
        "silences/new-disks": {
            "when": {"names": ["export-to-warehouse"]}, "ends_at": rfc3339(now_ms() + 3 * HOUR),
            "reason": "Warehouse disk replacement",
        },
    }  # fmt: skip
    for path, body in settings.items():
        node.client.put(f"/api/v1/{path}", json=body).raise_for_status()
    for name in ("on-call", "finance"):
        node.post(f"/channels/{name}/test", expect=200)
    # Its incident is older than the channels: another one, of which they are told.
    node.post(f"/incidents/{_incident(node)}/close", expect=200)
    node.post(f"/jobs/{BROKEN}/trigger", expect=202)
    wait_until(
        lambda: node.get("/incidents", subject=BROKEN, open=True)["items"], "it has failed again"
    )
    told = f"/incidents/{_incident(node)}/deliveries"
    wait_until(lambda: node.get(told)["items"], "somebody was told")


def _incident(node: Tocsin) -> int:
    """The number of the one that the documentation shows."""
    (incident,) = node.get("/incidents", subject=BROKEN, open=True)["items"]
    return int(incident["number"])


def _take(node: Tocsin, folder: Path, only: set[str]) -> None:
    base = f"http://127.0.0.1:{node.port}"
    failed = node.get("/executions", state="failed", limit=1)["items"][0]["id"]
    skipped = node.get("/executions", state="skipped", limit=1)["items"][0]["id"]
    pages = {
        "overview": "/",
        "start": "/start",
        "timeline": "/timeline?range=6h",
        "timeline-week": "/timeline?range=7d",
        "jobs": "/jobs",
        "job": "/jobs/nightly-report",
        "job-often": "/jobs/sync-crm-contacts",
        "job-failing": f"/jobs/{BROKEN}",
        "job-history": "/jobs/push-price-updates?tab=history",
        "job-definition": "/jobs/nightly-report?tab=definition",
        "editor": "/jobs/nightly-report/edit",
        "editor-new": "/jobs/new",
        "executions": "/executions",
        "execution": f"/executions/{failed}",
        "execution-skipped": f"/executions/{skipped}",
        "incident": f"/incidents/{_incident(node)}",
        "namespaces": "/namespaces",
        "monitors": "/monitors",
        "monitor": "/monitors/invoice-export",
        "monitor-new": "/monitors/gdpr-deletion",
        "monitor-editor": "/monitors/invoice-export/edit",
        "incidents": "/incidents",
        "channels": "/channels",
        "channel": "/channels/on-call",
        "rules": "/rules",
        "silences": "/silences",
        "cluster": "/cluster?window=6h",
        "keys": "/keys",
        "secrets": "/secrets",
        "audit": "/audit",
    }
    with chromium() as browser:
        for scheme in ("light", "dark"):
            context = browser.new_context(
                viewport=WIDE, color_scheme=scheme, timezone_id="Europe/Berlin", locale="en-GB"
            )
            context.request.post(f"{base}/api/v1/session", data={"key": KEY})
            page = context.new_page()
            for name, path in pages.items():
                if scheme == "light" or name in {
                    "overview",
                    "timeline",
                    "job",
                    "jobs",
                    "editor",
                    "cluster",
                }:
                    _shoot(page, base + path, folder, _named(name, scheme), only)
            if scheme == "light":
                _special(page, base, folder, only)
                # Nobody is signed in any more.
                context.clear_cookies()
                _shoot(page, f"{base}/sign-in", folder, "sign-in", only)
            context.close()
        for scheme in ("light", "dark"):
            context = browser.new_context(
                viewport=PHONE, color_scheme=scheme, timezone_id="Europe/Berlin", locale="en-GB",
                device_scale_factor=2, has_touch=True,
            )  # fmt: skip
            context.request.post(f"{base}/api/v1/session", data={"key": KEY})
            page = context.new_page()
            for name in ("overview", "jobs", "job", "timeline", "execution", "editor", "incident"):
                if scheme == "light" or name in {"overview", "incident"}:
                    _shoot(page, base + pages[name], folder, _named(f"phone-{name}", scheme), only)
            context.close()


def _named(name: str, scheme: str) -> str:
    return name if scheme == "light" else f"{name}-dark"


def _shoot(page: Page, url: str, folder: Path, name: str, only: set[str]) -> None:
    if not only & {name, "all"}:
        return
    page.goto(url)
    _settle(page)
    _keep(page, folder, name)


def _keep(page: Page, folder: Path, name: str) -> None:
    (folder / f"{name}.png").write_bytes(smaller(page.screenshot()))


def _special(page: Page, base: str, folder: Path, only: set[str]) -> None:
    if only & {"palette", "all"}:
        page.goto(f"{base}/jobs")
        _settle(page)
        page.keyboard.press("Control+k")
        page.get_by_label("Search resources and commands").fill("report")
        page.get_by_role("option", name="nightly-report").wait_for()
        _keep(page, folder, "palette")
    if only & {"shortcuts", "all"}:
        page.goto(f"{base}/cluster")
        _settle(page)
        page.keyboard.press("?")
        page.get_by_role("dialog").wait_for()
        page.wait_for_timeout(200)
        _keep(page, folder, "shortcuts")
    if only & {"trial", "all"}:
        page.goto(f"{base}/jobs/new?from=push-price-updates")
        _settle(page)
        page.get_by_role("button", name="Send test call").click()
        page.get_by_test_id("test-call").wait_for()
        page.wait_for_timeout(500)
        _keep(page, folder, "trial")


def _settle(page: Page) -> None:
    """Wait until nothing is on its way any more."""
    page.locator("h1").first.wait_for()
    expect(page.locator("[aria-busy=true]")).to_have_count(0, timeout=30_000)
    page.evaluate("document.fonts.ready.then(() => true)")
    page.wait_for_timeout(700)


if __name__ == "__main__":
    main(Path(sys.argv[1]), set(sys.argv[2:]) or DOCUMENTED)
