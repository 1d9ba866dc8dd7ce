"""Five failures that are easy to miss each cause one email that is enough to act on.

Nodes, command line, shell and SMTP server are real. Only the intervals are shorter than usual.
"""

import json
import os
import subprocess
from pathlib import Path

import pytest

from tests.chaos.conftest import ON_REPLICAS
from tests.chaos.installations import replicated_cluster, single_node, smtp_server, text_of
from tests.support.processes.preludes import lower_constants, prelude
from tests.support.processes.process import KEY, WAIT_TIMEOUT, tocsin_command, wait_until
from tests.support.processes.replicas import command

pytestmark = pytest.mark.needs("linux")

SHORT_DEADLINES = prelude(
    lower_constants,
    {
        "tocsin.domain.alerts.detection.job_deadlines.GRACE": 2_000,
        "tocsin.store.sql.jobs.deadlines.GRACE": 2_000,
        "tocsin.engine.maintenance.alert_timers.SWEEP_INTERVAL": 1_000,
    },
)
"""A job that missed its deadline is reported after seconds, instead of after 90 s."""


@pytest.mark.smoke
@pytest.mark.parametrize(
    ("store", "env"),
    [
        pytest.param("sqlite", SHORT_DEADLINES, id="sqlite"),
        pytest.param("sqlite", {}, id="real deadline", marks=pytest.mark.exhaustive),
        pytest.param("postgres", SHORT_DEADLINES, id="postgres", marks=pytest.mark.exhaustive),
        pytest.param(
            "replicated",
            SHORT_DEADLINES,
            id="replicated",
            marks=[*ON_REPLICAS, pytest.mark.exhaustive],
        ),
    ],
)
def test_each_failure_sends_one_useful_email(store, env, tmp_path, receiver, request):
    if store == "replicated":
        with replicated_cluster(tmp_path, env) as cluster:
            check_failures(cluster.followers()[0], receiver)
    else:
        database = request.getfixturevalue("postgres").create() if store == "postgres" else None
        with single_node(tmp_path, env, database) as node:
            check_failures(node, receiver)


def cron(server, line):
    """Run a crontab line once, as cron does, and return its exit status."""
    env = {
        "PATH": f"{Path(tocsin_command()[0]).parent}:/usr/bin:/bin",
        "HOME": str(server.home),
        "LC_ALL": "C",
        "TOCSIN_SERVER": f"http://127.0.0.1:{server.port}",
        "TOCSIN_KEY": KEY,
    }
    return subprocess.run(
        ["/bin/sh", "-c", line.split(maxsplit=5)[5]],
        env=env,
        cwd=server.home,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=WAIT_TIMEOUT,
        check=False,
    ).returncode


def apply(server, **definitions):
    (server.home / "tocsin.yaml").write_text(json.dumps({"owner": "shop", **definitions}))
    done = command(server, "apply", str(server.home / "tocsin.yaml"), "--prune", "--yes")
    assert done.returncode == 0, done.stdout


def miss_a_run(server, name):
    definition = {"schedule": {"every": "2s"}, "grace": "1s"}
    report = {"status": "succeeded", "monitor": definition}
    server.client.post(f"/api/v1/monitors/{name}/reports", json=report).raise_for_status()


def check_failures(server, receiver):
    with smtp_server() as inbox:
        # The only channel is renamed. Every alert below depends on its successor.
        apply(server, channels=[inbox.channel("ops", name="ops")])
        apply(server, channels=[inbox.channel("on-call", name="on-call")])

        # Each run gets a 500, and is replaced while it waits for its retry.
        job = {
            "name": "sync-orders",
            "schedule": {"every": "2s"},
            "overlap": "replace",
            "retry": {"initial": "30s"},
            "target": {"url": receiver.url("/status?code=500")},
        }
        server.post("/jobs", job)

        # A backup is written to a full disk.
        (server.home / "shop.sql").write_bytes(os.urandom(20_000))
        line = "0 2 * * * tocsin exec --monitor backup --every 1d -- gzip -c shop.sql > /dev/full"
        assert cron(server, line) == 1

        # A run is missed while an unrelated incident is acknowledged.
        miss_a_run(server, "tmp-cleanup")
        inbox.wait_for("Missed: tmp-cleanup")
        (incident,) = server.get("/incidents", subject="tmp-cleanup")["items"]
        server.post(f"/incidents/{incident['id']}/acknowledge", expect=200)
        miss_a_run(server, "payroll")

        # A program pings /start and dies, many times within its longest run.
        monitor = {"name": "import", "schedule": {"every": "1m"}, "longest_run": "10s"}
        start = f"/ping/{server.post('/monitors', monitor)['ping_url'].rpartition('/')[2]}/start"

        def start_and_die():
            server.client.get(start).raise_for_status()
            return inbox.about("import")

        wait_until(start_and_die, "mail about import", poll=0.11)

        expected = {
            "sync-orders": ("Failed", "500", "127.0.0.1"),
            "backup": ("Failed", "No space left on device", "exit status 1"),
            "payroll": ("Missed",),
            "import": ("Running too long", "10s"),
        }
        for name in expected:
            inbox.wait_for(name)
    for name, facts in expected.items():
        (mail,) = inbox.about(name)
        text = text_of(mail)
        assert mail["To"] == "on-call@example.com"
        assert "Acknowledged" not in text
        for fact in (*facts, "/incidents/", "namespace default", "Host: "):
            assert fact in text
