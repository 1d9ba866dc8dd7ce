"""A node, a channel, and the processes of an application."""

import json
import os
import signal
import subprocess
import sys
from contextlib import ExitStack, suppress
from functools import cached_property
from pathlib import Path

from tests.support.delivery.listener import listening
from tests.support.processes.process import (
    Tocsin,
    clean_environment,
    die_together,
    free_port,
    wait_until,
)
from tests.support.processes.proxy import Proxy
from tests.support.queues.redis import RedisServer

APPLICATIONS = Path(__file__).with_name("applications")
SCHEDULERS = {
    "beat": "celery.beat:PersistentScheduler",
    "django": "django_celery_beat.schedulers:DatabaseScheduler",
    "redbeat": "redbeat:RedBeatScheduler",
}


class Site:
    """Applications reach the node through ``proxy``, with a key that can only report."""

    def __init__(self, home: Path, stack: ExitStack) -> None:
        self.home, self._stack = home, stack
        self.interpreter = sys.executable
        self.node = Tocsin(home, options=("--port", str(free_port())))
        stack.callback(self.node.close)
        self.node.start()
        self.proxy = Proxy(self.node.port)
        stack.callback(self.proxy.close)
        self.channel = stack.enter_context(listening())
        settings = {"url": self.channel.url()}
        channel = {"name": "ops", "kind": "webhook", "default": True, "settings": settings}
        self.node.post("/channels", channel)
        key = self.node.post("/keys", {"name": "shop", "role": "editor", "actions": ["ping"]})[
            "key"
        ]
        self.env = {"TOCSIN_SERVER": f"http://127.0.0.1:{self.proxy.port}", "TOCSIN_KEY": key}

    @cached_property
    def redis(self) -> RedisServer:
        server = RedisServer().start()
        self._stack.callback(server.close)
        return server

    def python(self, *words: str, **env: object) -> subprocess.Popen[bytes]:
        """Start a process in a group of its own. Its output goes to ``application.log``."""
        given = {"PYTHONPATH": str(APPLICATIONS), **self.env, **env}
        with (self.home / "application.log").open("ab") as log:
            process = subprocess.Popen(
                [*die_together(), self.interpreter, *words],
                env=clean_environment({name: str(value) for name, value in given.items()}),
                cwd=self.home,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
        self._stack.callback(self.kill, process)
        return process

    def kill(self, process: subprocess.Popen[bytes]) -> None:
        """Kill a process and its children."""
        if process.returncode is None:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()

    def worker(self, *options: str, **env: object) -> subprocess.Popen[bytes]:
        """Start a Celery worker, and wait until it is ready."""
        quick = ("--without-mingle", "--without-gossip", "--concurrency", "2")
        words = ("-m", "celery", "-A", "celery_shop", "worker", *quick, *options)
        worker = self.python(*words, BROKER=self.redis.url, **env)
        wait_until(lambda: self.count(f"ready-{worker.pid}"), "the worker is ready")
        return worker

    def schedule(self, kind: str, entries: str, **env: object) -> subprocess.Popen[bytes]:
        """Start APScheduler, or beat with one of ``SCHEDULERS``."""
        if kind == "apscheduler":
            return self.python("-m", "apscheduler_shop", ENTRIES=entries, **env)
        words = ("-m", "celery", "-A", "celery_shop", "beat", "--scheduler", SCHEDULERS[kind])
        state = ("--schedule", str(env.get("SCHEDULE_FILE") or f"beat-{free_port()}"))
        return self.python(*words, *state, BROKER=self.redis.url, ENTRIES=entries, KIND=kind, **env)

    def start(self, kind: str, entries: str, **env: object) -> subprocess.Popen[bytes]:
        """Start all that runs the entries; return the scheduler's process."""
        if kind != "apscheduler":
            self.worker()
        return self.schedule(kind, entries, **env)

    def count(self, task: str) -> int:
        """How often a task has run, by its own record."""
        path = self.home / f"{task}.runs"
        return path.stat().st_size if path.exists() else 0

    def wait_for_runs(self, task: str, more: int) -> None:
        wanted = self.count(task) + more
        wait_until(lambda: self.count(task) >= wanted, f"{task} runs {more} more times")

    def monitors(self) -> dict[str, dict]:
        items = self.node.get("/monitors", tag="source:shop")["items"]
        return {item["name"].removeprefix("shop."): item for item in items}

    def wait_for_health(self, **expected: str) -> None:
        def healths() -> dict[str, str]:
            return {name: monitor["health"] for name, monitor in self.monitors().items()}

        try:
            wait_until(lambda: expected.items() <= healths().items(), "healths", poll=0.2)
        except AssertionError:
            raise AssertionError(f"{healths()} lacks {expected}\n{self.log()}") from None

    def log(self) -> str:
        return (self.home / "application.log").read_text()[-5_000:]

    def alerts(self) -> list[dict]:
        """The subjects of the messages that opened or reopened an incident."""
        messages = [json.loads(seen.body) for seen in self.channel.seen]
        return [
            subject
            for message in messages
            if message["type"] in {"incident.opened", "incident.reopened"}
            for subject in message["data"]["incident"]["subjects"]
        ]

    def subjects(self) -> dict[str, dict]:
        """The entries that any message has named."""
        incidents = [json.loads(seen.body)["data"]["incident"] for seen in self.channel.seen]
        return {
            subject["name"].removeprefix("shop."): subject
            for incident in incidents
            for subject in incident["subjects"]
        }

    def wait_for_alerts(self, *names: str, timeout: float = 90) -> dict[str, dict]:
        """Wait until exactly these entries have alerted, each once."""
        wanted = sorted(f"shop.{name}" for name in names)
        with suppress(AssertionError):
            wait_until(lambda: len(self.alerts()) >= len(names), "alerts", timeout=timeout)
        assert sorted(alert["name"] for alert in self.alerts()) == wanted, self.log()
        return {alert["name"].removeprefix("shop."): alert for alert in self.alerts()}

    def wait_for_causes(self, causes: dict[str, str], healthy: list[str]) -> None:
        """Wait until some entries have alerted once with their causes, and the others are up."""
        self.wait_for_health(**dict.fromkeys(causes, "down"), **dict.fromkeys(healthy, "up"))
        wait_until(lambda: self.subjects().keys() >= causes.keys(), "all are in a message")
        assert self.subjects().keys() == causes.keys()
        for name, subject in self.subjects().items():
            assert causes[name] in subject["error"]
            history = self.node.get(f"/monitors/shop.{name}/transitions")["items"]
            assert [change["health"] for change in history] == ["down"], name

    def assert_no_alert(self) -> None:
        """No message was sent, and no incident has one waiting."""
        assert self.node.get("/incidents")["items"] == []
        assert self.channel.seen == []
