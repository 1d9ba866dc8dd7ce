"""A function runs once per fire, in a process that has it, and is live until it returns."""

import asyncio
import logging
import os
import signal
import subprocess
import sys
import threading
from collections import Counter
from contextlib import ExitStack, suppress
from datetime import UTC, datetime, timedelta

import psycopg
import pytest
from fastapi import FastAPI

import tocsin
from tests.integration.released.databases import rerun_conversions
from tests.support.postgres.postgres import new_database
from tests.support.processes.process import (
    KEY,
    WAIT_TIMEOUT,
    clean_environment,
    free_port,
    wait_until,
)
from tocsin import Client, Node, monitored, scheduled
from tocsin.node.embedded import job_sync
from tocsin.node.embedded.declared import declared
from tocsin.services.jobs import trial_calls

pytestmark = pytest.mark.slow


@pytest.fixture
def database(tmp_path):
    yield f"sqlite:///{tmp_path}/app.db"
    declared.clear()


def run(client, name):
    return client.executions.wait(client.jobs.trigger(name).id, timeout=60)


def jobs(node):
    return {job.name: job for job in node.sync_client.jobs.list()}


def test_node_that_declares_nothing_changes_nothing(database):
    scheduled("report", every="1d")(lambda: None)
    with Node(database=database) as application:
        application.sync_client.jobs.pause("report")
        before = jobs(application)
    declared.clear()
    with Node(database=database) as script:
        assert jobs(script) == before


def test_rolling_deploy_runs_each_fire_in_a_worker_that_has_the_function(database, monkeypatch):
    monkeypatch.setattr(job_sync, "POLL", 0.05)
    ran = []

    def start(release, every):
        declared.clear()
        scheduled(release, every="1d")(lambda call: ran.append((call.id, release)))
        scheduled("both", every=every)(lambda: None)
        return stack.enter_context(Node(database=database, lease_ttl="1m"))

    with ExitStack() as stack:
        new = start("new", "2d")
        new.sync_client.jobs.put("by-hand", every="1d", log="hello")
        old = start("old", "1d")  # An old worker restarts in the middle of the deploy.
        assert jobs(new).keys() == {"old", "new", "both", "by-hand"}
        done = [run(node.sync_client, name) for node in (old, new) for name in ("old", "new") * 2]
        assert {(one.state, len(one.attempts)) for one in done} == {("succeeded", 1)}
        assert ran == [(one.id, one.job_name) for one in done]
        old.stop()
        wait_until(lambda: "old" not in jobs(new), "the old job is retired")
        assert jobs(new).keys() == {"new", "both", "by-hand"}
        assert jobs(new)["both"].schedule["every"] == "2d"


def test_a_removed_function_keeps_its_job_until_it_is_declared_again(database):
    def start(*names):
        declared.clear()
        for name in names:
            scheduled(name, every="1d")(lambda: None)
        return Node(database=database)

    with start("report", "paused", "kept") as node:
        before, history = jobs(node), run(node.sync_client, "report")
        node.sync_client.jobs.pause("paused")
    with start("kept") as script:
        client = script.sync_client
        assert {client.jobs.get(name).status for name in ("report", "paused")} == {"retired"}
        with pytest.raises(tocsin.Conflict, match="its program no longer declares the job"):
            client.jobs.trigger("report")
    with start("report", "paused", "kept") as node:
        after = jobs(node)
        assert [(after[name].id, after[name].status) for name in ("report", "paused")] == [
            (before["report"].id, "active"),
            (before["paused"].id, "paused"),
        ]
        assert node.sync_client.executions.get(history.id).state == "succeeded"
        assert run(node.sync_client, "report").state == "succeeded"


def test_a_job_that_replaces_a_retired_one_is_no_longer_the_programs(database):
    scheduled("report", every="1d")(lambda: None)
    Node(database=database).start().stop()
    declared.clear()
    scheduled("kept", every="1d")(lambda: None)
    with Node(database=database) as node:
        node.sync_client.jobs.put("report", every="1d", log="moved out of the program")
    with Node(database=database) as node:
        assert jobs(node)["report"].status == "active"


def test_declaration_does_not_take_over_another_job(database):
    with Node(database=database) as node:
        before = node.sync_client.jobs.put("report", every="1d", log="hello")
        scheduled("report", every="1h")(lambda: None)
        with pytest.raises(tocsin.TocsinError, match="does not belong to the program"):
            Node(database=database).start()
        assert jobs(node) == {"report": before}


def test_jobs_that_version_0_1_0_stored_keep_working(database):
    url, bodies = "http://program.invalid/functions/report", []
    with Node(database=database) as node:
        before = node.sync_client.jobs.put("report", every="1d", url=url)
        node.sync_client.jobs.put("copy", every="1d", url=url, body={"job": "{{ job_name }}"})
    rerun_conversions(database)
    scheduled("report", every="1d")(lambda call: bodies.append(call.json()))
    with Node(database=database) as node:
        after = jobs(node)["report"]
        assert (after.id, after.next_fire_at) == (before.id, before.next_fire_at)
        assert after.target == {"function": "program/report", "timeout": "5m"}
        assert {run(node.sync_client, name).state for name in ("report", "copy")} == {"succeeded"}
    assert bodies == [None, {"job": "copy"}]


@pytest.mark.exhaustive
async def test_long_functions_stay_live_and_leave_the_default_pool_free(database):
    count, running, release = 40, [], threading.Event()  # asyncio's pool has at most 32 threads.
    for number in range(count):
        scheduled(f"slow-{number}", every="1d", timeout="1ms", overlap="skip")(
            lambda call: (running.append(call.id), release.wait(120))
        )
    async with Node(database=database, shutdown_grace=0, lease_ttl="1m") as node:
        try:
            started = [(await node.client.jobs.trigger(name)).id for name in declared]
            await asyncio.to_thread(wait_until, lambda: len(running) == count, "all are running")
            assert (await node.client.jobs.trigger("slow-0")).state == "skipped"
        finally:
            asyncio.get_running_loop().call_later(0.5, release.set)  # After the grace period.
    declared.clear()
    async with Node(database=database) as node:
        done = [await node.client.executions.get(one) for one in started]
    assert {(one.state, len(one.attempts)) for one in done} == {("succeeded", 1)}
    assert sorted(running) == sorted(started)


async def test_cancelling_an_execution_cancels_its_coroutine(database):
    started, cancelled = asyncio.Event(), asyncio.Event()

    @scheduled(every="1d")
    async def forever():
        started.set()
        try:
            await asyncio.Event().wait()
        finally:
            cancelled.set()

    async with Node(database=database) as node, asyncio.timeout(WAIT_TIMEOUT):
        execution = await node.client.jobs.trigger("forever")
        await started.wait()
        await node.client.executions.cancel(execution.id)
        await cancelled.wait()


def test_exceptions_are_recorded_and_reported_to_the_embedded_monitor(database):
    @monitored("lookups")
    @scheduled(every="1d", retry={"max_attempts": 2, "initial": "1ms"})
    def look_up():
        return {}["shop"]

    @scheduled(every="1d")
    async def exits():
        sys.exit(0)

    with Node(database=database) as node:
        client = node.sync_client
        assert run(client, "exits").state == "succeeded"
        attempts = run(client, "look-up").data["attempts"]
        assert [(one["error_kind"], one["error"], one["http_status"]) for one in attempts] == [
            ("exception", "KeyError: 'shop'", None)
        ] * 2
        assert '{}["shop"]' in attempts[0]["details"]["traceback"]
        wait_until(lambda: client.monitors.get("lookups").health == "down", "the report")


def test_declarations_without_effect_are_logged(database, caplog):
    past = datetime.now(UTC) - timedelta(days=1)
    scheduled("passed", at=past)(lambda: None)
    scheduled("ended", every="1h", ends_at=past)(lambda: None)
    scheduled("ended-cron", cron="@daily", ends_at=past)(lambda: None)
    for _ in range(2):
        scheduled("in-a-loop", every="1d")(lambda: None)
    settings = {"retention": timedelta(days=2), "egress_allow": ["localhost:1", "localhost:2"]}
    with caplog.at_level(logging.WARNING), Node(database=database, **settings) as node:
        scheduled("too-late", every="1d")(lambda: None)
        assert jobs(node).keys() == {"in-a-loop"}
    assert "in-a-loop is declared again" in caplog.text
    assert "too-late is declared after the node started" in caplog.text
    with pytest.raises(ValueError, match=r"^retention: [^\n]*$"):
        Node(retention="soon")


@pytest.mark.parametrize("declares", [True, False])
def test_script_leaves_jobs_to_the_application_until_that_stops(database, declares):
    if declares:
        scheduled("report", every="1d")(lambda: None)
    with Node(database=database, node_name="app", retention="90d", lease_ttl="1m") as application:
        declared.clear()
        with Node(database=database, node_name="script", lease_ttl="1m") as script:
            client = script.sync_client
            client.jobs.put("note", every="1d", log="hello")
            assert {run(client, "note").data["attempts"][0]["node"] for _ in range(3)} == {"app"}
            application.stop()
            assert run(client, "note").data["attempts"][0]["node"] == "script"


@pytest.mark.parametrize(("overlap", "is_route"), [("skip", False), ("replace", True)])
def test_next_run_waits_for_a_cancelled_thread_in_another_worker(database, overlap, is_route):
    app, events, release = FastAPI(), [], threading.Event()

    @scheduled(every="1d", overlap=overlap)
    def pay():
        events.append("start")
        release.wait(120)
        events.append("end")

    def heartbeats():
        return {one["lease"]["until"] for one in client.request("GET", "/cluster")["nodes"]}

    if is_route:
        app.post("/pay")(pay)
    with ExitStack() as stack:
        first, second = (
            stack.enter_context(Node(app=app, database=database, lease_ttl="1m")) for _ in range(2)
        )
        stack.callback(release.set)
        client = second.sync_client
        cancelled = first.sync_client.jobs.trigger("pay")  # A node claims its own triggers first.
        wait_until(lambda: events, "the first run has started")
        if overlap == "skip":
            client.executions.cancel(cancelled.id)
        following, seen = client.jobs.trigger("pay"), set()
        wait_until(lambda: seen.update(heartbeats()) or len(seen) > 8, "heartbeats", timeout=60)
        release.set()
        assert client.executions.wait(following.id, timeout=60).state == "succeeded"
    assert events == ["start", "end"] * 2


def test_plain_route_may_stop_the_node_and_outlasts_the_grace_period(database):
    app, stopping = FastAPI(), threading.Event()

    @app.post("/last")
    @scheduled(every="1d")
    def last():
        node.stop()
        stopping.set()
        threading.Event().wait(2)  # Work that takes longer than the grace period.

    with Node(app=app, database=database, shutdown_grace=0, lease_ttl="1m") as node:
        execution = node.sync_client.jobs.trigger("last")
        wait_until(stopping.is_set, "the route has stopped the node")
    declared.clear()
    with node:
        done = node.sync_client.executions.get(execution.id)
    assert (done.state, len(done.attempts)) == ("succeeded", 1)


def test_test_call_of_a_function_has_a_time_limit(database, monkeypatch):
    monkeypatch.setattr(trial_calls, "MAX_TIMEOUT", 100)
    scheduled("forever", every="1d")(asyncio.Event().wait)
    definition = {"schedule": {"every": "1d"}, "target": {"function": "program/forever"}}
    with Node(database=database) as node, pytest.raises(tocsin.Conflict, match="within 100ms"):
        node.sync_client.request("POST", "/jobs:try", definition)


@pytest.mark.exhaustive
def test_start_in_the_gunicorn_master_is_rejected(database, tmp_path):
    (tmp_path / "wsgi.py").write_text(f"import tocsin; tocsin.Node(database={database!r}).start()")
    result = subprocess.run(
        [sys.executable, "-m", "gunicorn", "--preload", "-b127.0.0.1:0", "wsgi"],
        cwd=tmp_path,
        env=clean_environment({"HOME": str(tmp_path)}),
        capture_output=True,
        check=False,
        timeout=120,
    )
    assert result.returncode == 1
    assert b"post_worker_init" in result.stderr


DJANGO = """
import os, time
import tocsin
from asgiref.sync import sync_to_async
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import connection
from psycopg.conninfo import conninfo_to_dict

options = conninfo_to_dict(os.environ["SHOP_DATABASE"])
settings.configure(DATABASES={"default": {
    "ENGINE": "django.db.backends.postgresql", "NAME": options.pop("dbname"), "OPTIONS": options,
    "CONN_MAX_AGE": None,
}})
application = get_wsgi_application()

def record(call):
    with connection.cursor() as cursor:
        cursor.execute("INSERT INTO ledger VALUES (%s, %s)", [call.job, call.id])
    connection.connection.close()  # As if the server had dropped it.

@tocsin.scheduled(every="1s", retry={"max_attempts": 1})
def tick(call):
    record(call)

@tocsin.scheduled(every="1d", timeout="1s")
def slow(call):
    record(call)
    time.sleep(3)

@tocsin.scheduled(every="1d")
async def blocks(call):
    await sync_to_async(record)(call)
    time.sleep(8)  # Longer than a lease.

node = tocsin.Node(port=int(os.environ["SHOP_PORT"])).start()
"""


@pytest.mark.exhaustive
@pytest.mark.alone
@pytest.mark.needs("postgres")
@pytest.mark.parametrize("store", ["sqlite", "postgresql"])
def test_django_under_gunicorn_runs_each_fire_once(store, database, tmp_path):
    shop, port = new_database(), free_port()
    database = database if store == "sqlite" else new_database()
    (tmp_path / "wsgi.py").write_text(DJANGO)
    variables = {"SHOP_DATABASE": shop, "SHOP_PORT": str(port), "HOME": str(tmp_path)}
    variables |= {"TOCSIN_DATABASE": database, "TOCSIN_BOOTSTRAP_KEY": KEY}
    command = [sys.executable, "-m", "gunicorn", "-w3", "-t120", "-b127.0.0.1:0", "wsgi"]
    with (
        psycopg.connect(shop, autocommit=True) as ledger,
        Client(f"127.0.0.1:{port}", key=KEY) as client,
    ):
        ledger.execute("CREATE TABLE ledger (job text, id text)")

        def runs():
            return ledger.execute("SELECT job, id FROM ledger").fetchall()

        def has_three_nodes():
            assert server.poll() is None
            with suppress(tocsin.TocsinError):
                return len(client.request("GET", "/cluster")["nodes"]) == 3

        server = subprocess.Popen(
            command, cwd=tmp_path, env=clean_environment(variables), start_new_session=True
        )
        try:
            wait_until(has_three_nodes, "three workers share the port", timeout=120)
            client.jobs.trigger("slow")
            assert run(client, "blocks").state == "succeeded"
            last = client.jobs.trigger("slow")
            wait_until(lambda: ("slow", last.id) in runs(), "the last run has started")
            server.terminate()
            assert server.wait(60) == 0
        finally:
            with suppress(ProcessLookupError):
                os.killpg(server.pid, signal.SIGKILL)
            server.wait()
        recorded = runs()
    with Node(database=database) as node:
        attempted = [one for one in node.sync_client.executions.list() if one.attempts]
    assert {(one.state, len(one.attempts)) for one in attempted} == {("succeeded", 1)}
    assert sorted(recorded) == sorted((one.job_name, one.id) for one in attempted)
    counts = Counter(job for job, _ in recorded)
    assert (counts["slow"], counts["blocks"]) == (2, 1)
    assert counts["tick"] > 3
