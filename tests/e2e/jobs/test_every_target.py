"""Every registered kind of target, failing and waiting, on every surface that describes a run.

A new kind joins through ``TARGETS`` and its request in ``tests/integration/released/examples.py``.
Its transport is replaced by a recorded failure; list it in ``FAILURES`` to give it a typical one.
"""

import asyncio
import socket
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace
from email.parser import BytesParser
from email.policy import default
from html import unescape
from types import SimpleNamespace

import pytest
import uvicorn
from anyio.from_thread import start_blocking_portal
from playwright.sync_api import expect
from structlog.testing import capture_logs
from typer.testing import CliRunner

from tests.api.harness import EXECUTIONS, JOB, serving
from tests.api.runners.commands import CommandLab
from tests.e2e.contexts import STATIC
from tests.integration.released.examples import AWS_KEY, EXAMPLES, MINIMAL
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import HOUR, MINUTE
from tests.support.scale import sampled
from tests.support.store.stores import InMemory
from tocsin.channels.email_message import build_email, parse_address
from tocsin.cli.main import app
from tocsin.domain.executions.model import ErrorKind, ResponseExcerpt
from tocsin.domain.targets.registry import TARGETS

REQUESTS = {"url": JOB["target"], "log": {"log": "hello"}} | {
    cls.kind: EXAMPLES["job", f"target.{cls.kind}"]["target"]
    for cls in TARGETS
    if cls.kind not in {"url", "log"}
}
SIMILAR = {"log", "function", "sqs", "amqp"}
"""The kinds that only `make test-all` runs, because a node makes their attempts as for a URL."""
OUTPUT = "\x1b[32mcopying\x1b[0m\n 1%\r50%\r99%\n\x1b[31mno space left\x1b[0m\n"
TRACEBACK = 'Traceback (most recent call last):\n  File "shop.py", line 1\nOSError: no space left'


@dataclass
class Failure:
    """How an attempt fails, and what users must then see."""

    error_kind: ErrorKind = ErrorKind.CONNECTION
    cause: str = "the connection was refused"
    host: str | None = None
    """By default the target's host, or else the node."""
    output: str = ""
    attempt: dict = field(default_factory=dict)


FAILURES = {
    "url": Failure(
        ErrorKind.HTTP_STATUS,
        "HTTP 507 (expected 2xx)",
        "example.com",
        "no space left",
        {"http_status": 507, "response": ResponseExcerpt(excerpt="no space left", truncated=False)},
    ),
    "function": Failure(
        ErrorKind.EXCEPTION,
        "OSError: no space left",
        "node-a",
        'File "shop.py", line 1',
        {"details": {"exception": "OSError", "traceback": TRACEBACK}},
    ),
    "command": Failure(
        ErrorKind.EXIT, "exit status 12 (expected 0)", "db-1 (vm7)", "no space left"
    ),
}


class Installation(CommandLab):
    """The API and the web UI on a port, with a clock and an engine that move only on request."""

    async def add_job(self, kind, name, **fields):
        """Create a job and make its first run due; return its target."""
        schedule = {"every": "30d"}
        job = await self.api.create(
            name=name, target=REQUESTS[kind], schedule=schedule, retry={"max_attempts": 1}, **fields
        )
        self.api.clock.now += 30 * 24 * HOUR
        return (await self.api.store.get_jobs([job["id"]]))[job["id"]].spec.target

    async def run_failing(self, kind, failure):
        target = await self.add_job(kind, "nightly")
        failure.host = failure.host or target.host or "node-a"
        if target.deferral is None:
            fields = {"error_kind": failure.error_kind, "error": failure.cause, "http_status": None}
            await self.fail(**fields | failure.attempt)
        else:
            runner = await self.runner("db-1", hostname="vm7")
            await self.fire()
            run = await runner.start()
            await runner.output(run, 0, OUTPUT.encode())
            await runner.send(run, "result", exit_code=12)
        return await self.observe(5_000)

    async def run_waiting(self, kind):
        """Let a run wait for its worker, or for a paused pool if its kind needs no worker."""
        await self.api.ask("PUT", "/api/v1/pools/db", status=201, json=MINIMAL["pool"])
        target = await self.add_job(kind, "nightly", pool="db")
        if target.deferral is None:
            await self.api.ask("POST", "/api/v1/pools/db/pause")
            await self.claim_due()
        else:
            await self.fire()
        reason = "the pool db" if target.deferral is None else target.deferral.waits_for
        return reason, await self.observe(MINUTE if target.deferral else HOUR)

    async def observe(self, wait):
        """Let time pass, and read what the API and the first email say."""
        desk, api = AlertDesk(self.api.store), self.api
        await desk.channel("ops")
        await self.advance(wait)
        desk.clock.pass_by(self.now() - desk.clock.now())
        await desk.wait(1_000)
        address = parse_address("ops@example.com")
        notice = next(one.notice for one in desk.channels.news)
        (incident,) = (await api.get("/api/v1/incidents"))["items"]
        (execution,) = (await api.get(EXECUTIONS))["items"]
        return SimpleNamespace(
            email=BytesParser(policy=default).parsebytes(
                build_email(notice, address, [address], None).content
            ),
            incident=await api.get(f"/api/v1/incidents/{incident['number']}"),
            report=(await api.get("/api/v1/reliability"))["current"],
            stats=await api.get("/api/v1/stats"),
            id=execution["id"],
        )

    def cli(self, *arguments):
        server = f"http://127.0.0.1:{self.port}"
        result = CliRunner().invoke(app, [*arguments, "--server", server], catch_exceptions=False)
        assert result.exit_code == 0, result.output
        return " ".join(result.output.split())


@asynccontextmanager
async def installed():
    store = InMemory()
    async with serving(store, ui=STATIC) as api:
        await api.ask("PUT", "/api/v1/secrets/TOKEN", status=201, json=MINIMAL["secret"])
        await api.ask("PUT", "/api/v1/credentials/aws", status=201, json=AWS_KEY)
        config = uvicorn.Config(
            api.client._transport.app,
            lifespan="off",
            log_config=None,
            ws="none",
            timeout_graceful_shutdown=0,
        )
        server, installation = uvicorn.Server(config), Installation(api)
        with socket.create_server(("127.0.0.1", 0)) as listener:
            installation.port = listener.getsockname()[1]
            task = asyncio.create_task(server.serve([listener]))
            yield installation
            server.should_exit = server.force_exit = True
            await task
    await store.close()


@pytest.fixture
def site():
    # In a thread, because Playwright's event loop runs in this one.
    with (
        capture_logs(),
        start_blocking_portal() as portal,
        portal.wrap_async_context_manager(installed()) as made,
    ):
        made.call_in_loop = portal.call
        yield made


def texts_of(email):
    return [unescape(part.get_content()) for part in email.iter_parts()]


@pytest.mark.parametrize("kind", sampled(REQUESTS, *REQUESTS.keys() - SIMILAR))
def test_a_failure_is_described_everywhere(kind, site, visit):
    failure = replace(FAILURES.get(kind, Failure()))
    seen = site.call_in_loop(site.run_failing, kind, failure)
    facts = [failure.cause, failure.host, failure.output]

    (subject,) = seen.incident["subjects"]
    assert (subject["error"], subject["host"]) == (failure.cause, failure.host)
    assert failure.output in (subject["output"] or "")
    assert (seen.report["failed"], seen.report["on_time_rate"]) == (1, 1)

    shown = site.cli("runs", "show", seen.id)
    incident = site.cli("incidents", "show", str(seen.incident["number"]))
    for text in (*texts_of(seen.email), shown, incident):
        assert [fact for fact in facts if fact not in text] == []
        assert [noise for noise in ("[31m", "50%") if noise in text] == []
    assert seen.id in site.cli("runs", "list", "--error-kind", failure.error_kind)
    assert seen.id not in site.cli("runs", "list", "--error-kind", "dns")

    browser = visit(at=site, key=None)
    page = browser.open(f"/ns/default/executions?error_kind={failure.error_kind}")
    row = page.locator(f"[data-execution='{seen.id}']")
    expect(row).to_contain_text(f"{failure.cause} · {failure.host}")
    expect(page.get_by_role("combobox", name="Error type")).not_to_have_value("")
    row.get_by_role("link", name="Failed").click()
    for fact in facts:
        expect(page.get_by_role("region", name="Failure")).to_contain_text(fact)
    expect(page.get_by_role("region", name="Failure")).to_be_in_viewport(ratio=1)


@pytest.mark.exhaustive
@pytest.mark.parametrize("kind", REQUESTS)
def test_a_wait_is_described_everywhere(kind, site, visit):
    reason, seen = site.call_in_loop(site.run_waiting, kind)

    (subject,) = seen.incident["subjects"]
    shown = site.cli("runs", "show", seen.id)
    for text in (subject["error"], *texts_of(seen.email), shown):
        assert f"waiting for {reason}" in text.lower()
    assert "Started" not in shown
    assert (seen.report["on_time_rate"], seen.stats["lateness_ms"]["p50"]) == (None, None)
    assert seen.id in site.cli("runs", "list", "--state", "waiting")
    assert seen.id not in site.cli("runs", "list", "--state", "running")

    browser = visit(at=site, key=None)
    page = browser.open("/ns/default/executions?state=waiting")
    row = page.locator(f"[data-execution='{seen.id}']")
    expect(row).to_contain_text("waiting for")
    row.get_by_role("link", name="Waiting").click()
    expect(page.locator("h1")).to_contain_text("Waiting")
    expect(page.get_by_text(f"waiting for {reason}").first).to_be_visible()
    browser.navigate("/cluster")
    expect(page.get_by_role("region", name="Statistics")).to_contain_text("0 running1 waiting")


@pytest.mark.exhaustive
@pytest.mark.parametrize("width", [1_280, 390])
def test_the_log_viewer(site, visit, width):
    seen = site.call_in_loop(site.run_failing, "command", Failure())
    viewport = {"width": width, "height": 700}
    browser = visit(
        at=site, key=None, viewport=viewport, permissions=["clipboard-read", "clipboard-write"]
    )
    page = browser.open(f"/ns/default/executions/{seen.id}")
    expect(page.get_by_role("region", name="Failure").locator("pre")).to_be_in_viewport(ratio=1)
    output = page.get_by_role("region", name="Output")
    expect(output.locator("pre")).to_have_text("copying\n99%\nno space left")
    expect(output.locator(".ansi-red")).to_have_text("no space left")

    output.get_by_role("searchbox").fill("C")
    expect(output).to_contain_text("1 of 2")
    page.keyboard.press("Enter")
    expect(output.locator("mark[data-current]")).to_have_class("ansi-red")
    assert browser.violations() == []

    output.get_by_role("button", name="Copy").click()
    expect(page.get_by_text("Output copied")).to_be_visible()
    assert page.evaluate("navigator.clipboard.readText()") == "copying\n99%\nno space left\n"
    with page.expect_download() as download:
        output.get_by_role("button", name="Download").click()
    assert download.value.path().read_bytes() == OUTPUT.encode()
